//! Reports for the terminal: one by itself, or two side by side.

use super::Report;
use crate::judge::{Finding, Findings, Promise};

impl Findings {
    pub(crate) fn table(&self) -> Vec<String> {
        let mut lines = vec![String::new(), format!("{:<20}{:<10}CHECKED", "PROMISE", "RESULT")];
        for (promise, finding) in self.0.iter().filter(|(_, finding)| finding.result() != "untested") {
            lines.push(format!(
                "{:<20}{:<10}{}",
                promise.wording().name,
                finding.result(),
                finding.extent(*promise)
            ));
            let reasons =
                finding.violations.iter().map(|violation| &violation.summary).chain(&finding.doubts);
            lines.extend(reasons.take(3).map(|reason| format!("    {reason}")));
        }
        lines
    }
}

impl Report {
    pub fn summary(&self) -> String {
        let mut lines = self.findings.table();
        lines.push(format!("\n{:<20}{:>10}{:>8}", "FIGURE", "MEASURED", "LIMIT"));
        for figure in &self.figures {
            lines.push(format!(
                "{:<20}{:>10}{:>8}",
                figure.measure.wording().name,
                figure.value_text(),
                figure.limit_text()
            ));
        }
        lines.push(String::new());
        lines.extend(self.failures.iter().cloned());
        lines.push(format!(
            "{}, seed {}: {}",
            self.plan.drill.name,
            self.plan.seed,
            self.verdict.name().to_uppercase()
        ));
        lines.iter().map(|line| line.trim_end()).collect::<Vec<_>>().join("\n")
    }

    pub fn beside(&self, earlier: &Self) -> String {
        let row = |name: &str, cell: &dyn Fn(&Self) -> String| {
            format!("{name:<20}{:>22}{:>22}", cell(earlier), cell(self))
        };
        let mut lines = vec![
            format!("{:<20}{:>22}{:>22}{:>12}", "", "EARLIER", "THIS RUN", "CHANGE"),
            row("Drill", &|run| run.plan.drill.name.clone()),
            row("Began", &|run| run.began.clone()),
            row("Commit", &|run| run.commit.clone().unwrap_or_else(|| "-".into())),
            row("Seed", &|run| run.plan.seed.to_string()),
            row("Verdict", &|run| run.verdict.name().into()),
            row("Requests", &|run| run.requests.values().sum::<usize>().to_string()),
        ];
        for now in &self.figures {
            let (before, wording) =
                (earlier.figures.iter().find(|figure| figure.measure == now.measure), now.measure.wording());
            let change = before
                .map(|before| format!("{:+.1} {}", now.value - before.value, wording.unit))
                .unwrap_or_default();
            let before = before.map_or_else(|| "-".into(), |before| before.value_text());
            lines.push(format!("{:<20}{before:>22}{:>22}{change:>12}", wording.name, now.value_text()));
        }
        for promise in Promise::ALL {
            let result =
                |run: &Self| run.findings.0.get(&promise).map_or("untested", Finding::result).to_owned();
            if result(self) != result(earlier) || result(self) == "violated" {
                lines.push(row(promise.wording().name, &result));
            }
        }
        lines.join("\n")
    }
}
