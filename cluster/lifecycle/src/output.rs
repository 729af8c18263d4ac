//! Tables, sizes and time stamps for people.

use jiff::Timestamp;

/// Prints columns as kubectl does.
pub fn table(header: &[&str], rows: Vec<Vec<String>>) {
    let mut table = comfy_table::Table::new();
    table.load_preset(comfy_table::presets::NOTHING).set_header(header).add_rows(rows);
    for column in table.column_iter_mut() {
        column.set_padding((0, 3));
    }
    println!("{}", table.trim_fmt());
}

pub fn size(bytes: u64) -> String {
    match bytes {
        ..1_000_000 => format!("{} kB", bytes.div_ceil(1000)),
        _ => format!("{:.1} MB", bytes as f64 / 1e6),
    }
}

/// The present in UTC, for names that sort by age.
pub fn stamp() -> String {
    Timestamp::now().strftime("%Y%m%d-%H%M%S-%3f").to_string()
}
