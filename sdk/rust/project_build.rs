//! The build script of a project. It generates the modules of `ww::schemas!` from the compiled schemas that
//! `ww build` has written.
use std::{env, fs, io, path::Path};

const COMPILED_SCHEMAS: &str = ".ww-schemas";

pub fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed={COMPILED_SCHEMAS}");
    let output = Path::new(&env::var("OUT_DIR")?).join("schemas");
    if output.exists() {
        fs::remove_dir_all(&output)?;
    }
    fs::create_dir(&output)?;
    let request = if Path::new(COMPILED_SCHEMAS).exists() { fs::read(COMPILED_SCHEMAS)? } else { Vec::new() };
    if !request.is_empty() {
        capnpc::codegen::CodeGenerationCommand::new().output_directory(&output).run(&request[..])?;
    }
    // Generated code looks for imported schemas, including wetware's, in the root of the crate.
    let mut lines = vec!["#[allow(unused_imports)] use ww::api::*;".to_string()];
    declare_modules(&output, &mut lines)?;
    lines.sort();
    Ok(fs::write(output.with_extension("rs"), lines.join("\n"))?)
}

fn declare_modules(folder: &Path, lines: &mut Vec<String>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            declare_modules(&path, lines)?;
        } else if let Some(name) = path.file_stem().and_then(|name| name.to_str()) {
            lines.push(format!("#[allow(unused, clippy::all)] pub mod {name} {{ include!({path:?}); }}"));
        }
    }
    Ok(())
}
