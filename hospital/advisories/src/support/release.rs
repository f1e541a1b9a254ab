//! A release of an operating system, and its name for people.

use jiff::civil::Date;

/// Product and cycle are in lower case, as endoflife.date has them: `windows`, `10-1809-e-lts`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Release {
    pub product: String,
    pub cycle: String,
    pub end: SupportEnd,
}

/// The end of regular security support, the earliest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SupportEnd {
    /// It has ended on a day that is not known.
    Past,
    /// The last day.
    On(Date),
    NotAnnounced,
}

impl Release {
    /// Reads a line of `dates.txt`.
    pub(super) fn of_line(line: &str) -> Option<Self> {
        let (product, rest) = line.split_once(' ')?;
        let (cycle, end) = rest.split_once(' ')?;
        let end = match end {
            "ended" => SupportEnd::Past,
            "open" => SupportEnd::NotAnnounced,
            day => SupportEnd::On(day.parse().ok()?),
        };

        Some(Self {
            product: product.to_owned(),
            cycle: cycle.to_owned(),
            end,
        })
    }

    /// Such as `Windows 10 1809 Enterprise LTSC`.
    #[must_use]
    pub fn name(&self) -> String {
        let cycle = match (&*self.product, &*self.cycle) {
            ("windows", "5-sp3") => "xp-sp3",
            ("windows", "6-sp2") => "vista-sp2",
            (_, cycle) => cycle,
        };
        let parts = self.product.split('-').chain(cycle.split('-'));
        Vec::from_iter(parts.map(spelled)).join(" ")
    }

    /// Such as `Oracle Solaris`.
    pub(crate) fn product_name(&self) -> String {
        Vec::from_iter(self.product.split('-').map(spelled)).join(" ")
    }
}

fn spelled(part: &str) -> String {
    if let Some((_, spelling)) = SPELLINGS.iter().find(|(known, _)| *known == part) {
        return (*spelling).to_owned();
    }
    if part.len() <= ABBREVIATION_BYTES_MAX {
        return part.to_uppercase();
    }

    let mut letters = part.chars();
    let initial = letters.next().into_iter().flat_map(char::to_uppercase);
    initial.chain(letters).collect()
}

const ABBREVIATION_BYTES_MAX: usize = 4;

const SPELLINGS: [(&str, &str); 8] = [
    ("centos", "CentOS"),
    ("e", "Enterprise"),
    ("iot", "IoT"),
    ("lts", "LTSC"),
    ("macos", "macOS"),
    ("posready", "POSReady"),
    ("pro", "Pro"),
    ("w", "Pro"),
];
