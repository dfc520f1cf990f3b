//! Tables as the scripts print them, made column by column: a heading, a width, and what stands there of each item.

/// A line for each item.
pub(super) struct Table<T> {
    items: Vec<T>,
    columns: Vec<Column>,
}

struct Column {
    /// The heading first.
    cells: Vec<String>,
    width: usize,
}

/// How cells end; but for the last kind, with a blank before the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Align {
    /// A line ends with its last cell.
    Ragged,
    /// With the width of the last column.
    Padded,
    /// The same and a blank.
    Spaced,
    /// Each cell has a tab behind it.
    Tabbed,
}

impl<T: Copy> Table<T> {
    pub(super) fn of(items: impl IntoIterator<Item = T>) -> Table<T> {
        Table {
            items: items.into_iter().collect(),
            columns: Vec::new(),
        }
    }

    /// Adds a column of a fixed width; what is longer pushes the rest of its line.
    pub(super) fn fixed<C: ToString>(mut self, name: &str, width: usize, cell: impl Fn(T) -> C) -> Table<T> {
        let mut cells = vec![name.to_owned()];
        for item in &self.items {
            cells.push(cell(*item).to_string());
        }
        self.columns.push(Column { cells, width });
        self
    }

    /// Adds one that grows to its longest cell.
    pub(super) fn at_least<C: ToString>(self, name: &str, width: usize, cell: impl Fn(T) -> C) -> Table<T> {
        let mut table = self.fixed(name, width, cell);
        if let Some(Column { cells, width }) = table.columns.last_mut() {
            *width = cells[1..]
                .iter()
                .map(|it| it.chars().count())
                .fold(*width, usize::max);
        }
        table
    }

    /// Adds one that is as wide as its heading and its cells need.
    pub(super) fn fitted<C: ToString>(self, name: &str, cell: impl Fn(T) -> C) -> Table<T> {
        self.at_least(name, name.len(), cell)
    }

    /// Keeps the column that was added last only where it is asked for.
    pub(super) fn only_if(mut self, is_shown: bool) -> Table<T> {
        self.columns.pop_if(|_| !is_shown);
        self
    }

    /// The headings and the items, a line each.
    pub(super) fn text(&self, align: Align) -> String {
        lines(&self.columns, self.items.len(), align)
    }

    /// The same after an empty line.
    pub(super) fn page(&self, align: Align) -> String {
        format!("\n{}", self.text(align))
    }
}

fn lines(columns: &[Column], items: usize, align: Align) -> String {
    let mut text = String::new();
    for line in 0..=items {
        for (place, Column { cells, width }) in columns.iter().enumerate() {
            let is_last = place + 1 == columns.len();
            let (width, end) = match align {
                Align::Ragged if is_last => (0, ""),
                Align::Padded if is_last => (*width, ""),
                Align::Tabbed => (*width, "\t"),
                _ => (*width, " "),
            };
            text += &format!("{:width$}{end}", cells[line]);
        }
        text.push('\n');
    }
    text
}
