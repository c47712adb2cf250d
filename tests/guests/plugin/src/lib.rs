wit_bindgen::generate!({ path: "plugin.wit" });
use exports::shop::plugin::cart::{Discount, Guest, Line};

struct Cart;
export!(Cart);

impl Guest for Cart {
    fn total(lines: Vec<Line>, discount: Discount) -> Result<f64, String> {
        let mut sum = 0.0;
        for line in lines {
            let price = shop::plugin::prices::price(&line.product);
            sum += price.ok_or(format!("no {}", line.product))? * line.unit_count as f64;
        }
        Ok(match discount {
            Discount::Nothing => sum,
            Discount::Percent(off) => sum * (100 - off) as f64 / 100.0,
        })
    }

    fn reverse(mut data: Vec<u8>) -> Vec<u8> {
        data.reverse();
        data
    }
}
