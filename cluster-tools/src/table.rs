//! Tables of text, for people who read the output of a command.

use mucura_types::text::escape;

pub(crate) struct Table {
    headings: Vec<&'static str>,
    rows: Vec<Vec<String>>,
}

impl Table {
    pub(crate) fn new(headings: &[&'static str]) -> Self {
        Self { headings: headings.to_vec(), rows: Vec::new() }
    }

    /// Cells are escaped, because keys and names may hold line breaks and commands for the terminal.
    pub(crate) fn row(&mut self, cells: impl IntoIterator<Item = String>) {
        self.rows.push(cells.into_iter().map(|cell| escape(&cell).into_owned()).collect());
    }
}

/// The text of a value, or a hyphen if it is not known.
pub(crate) fn or_dash<T: ToString>(value: Option<T>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

pub(crate) fn yes_or_no(value: bool) -> String {
    if value { "yes" } else { "no" }.to_owned()
}

/// Each column is as wide as its widest cell. Columns of numbers are aligned to the right.
impl std::fmt::Display for Table {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let width = |text: &str| text.chars().count();
        let cell = |row: &Vec<String>, column: usize| row.get(column).cloned().unwrap_or_default();
        let columns: Vec<(usize, bool)> = (0..self.headings.len())
            .map(|column| {
                let cells = self.rows.iter().map(|row| cell(row, column));
                let widest =
                    cells.map(|text| width(&text)).max().unwrap_or(0).max(width(self.headings[column]));
                let is_number =
                    |row| cell(row, column).chars().next().is_none_or(|c| c.is_ascii_digit() || c == '-');
                (widest, !self.rows.is_empty() && self.rows.iter().all(is_number))
            })
            .collect();
        let mut line = |cells: Vec<String>| {
            let padded: Vec<String> = columns
                .iter()
                .zip(cells)
                .map(|((widest, right), text)| match right {
                    true => format!("{text:>widest$}"),
                    false => format!("{text:<widest$}"),
                })
                .collect();
            writeln!(f, "{}", padded.join("  ").trim_end())
        };
        line(self.headings.iter().map(|heading| (*heading).to_owned()).collect())?;
        for row in &self.rows {
            line((0..self.headings.len()).map(|column| cell(row, column)).collect())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_line_up_and_numbers_stand_to_the_right() {
        let mut table = Table::new(&["NAME", "SIZE", "PATH"]);
        table.row(["é".to_owned(), "5".to_owned(), "/a".to_owned()]);
        table.row(["longer".to_owned(), "12 MiB".to_owned(), String::new()]);
        let expected = "NAME      SIZE  PATH\né            5  /a\nlonger  12 MiB\n";
        assert_eq!(table.to_string(), expected);
    }

    #[test]
    fn a_cell_cannot_forge_a_row_or_clear_the_screen() {
        let mut table = Table::new(&["KEY"]);
        table.row(["a\nforged\u{1b}[2J\u{202e}".to_owned()]);
        assert_eq!(table.to_string(), "KEY\na\\nforged\\u{1b}[2J\\u{202e}\n");
    }

    #[test]
    fn an_empty_table_is_its_headings() {
        assert_eq!(Table::new(&["A", "B"]).to_string(), "A  B\n");
    }
}
