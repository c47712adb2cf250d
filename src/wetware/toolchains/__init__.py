"""Finds and runs the compilers that build guests from C, C++, Go, Rust and Zig."""
