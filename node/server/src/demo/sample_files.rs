//! The files of the demo's sample researchers. The data is computed, and describes no measurement.

const WELCOME: &str = "# Welcome to Mucura\n\nThis is your own folder. Some things to try:\n\n\
    - Drop a file or a folder on this page.\n\
    - Open a file, press **Share**, and choose your colleague.\n\
    - Open your colleague's link from the terminal to see it arrive.\n";
const NOTES: &str = "# Dimuon mass\n\nThis example shows a peak near $m_Z = 91$ GeV:\n\n\
    $$f(m) \\propto \\frac{1}{(m - m_Z)^2 + \\Gamma^2/4}$$\n";
const SCRIPT: &str = "import pandas\n\nspectrum = pandas.read_csv(\"mass.csv\")\n\
    print(spectrum.loc[spectrum.events.idxmax()])\n";

/// The folder that the first researcher shares with the second.
pub(super) const SHARED_FOLDER: &str = "Analysis/";

/// The keys and contents of the files of both researchers.
pub(super) fn all() -> [Vec<(&'static str, String)>; 2] {
    let table: String = spectrum().map(|(mass, events)| format!("{mass},{events}\n")).collect();
    let gains: String = (1..=24).map(|channel| format!("{channel},1.{:02}\n", channel * 7 % 23)).collect();
    [
        vec![
            ("Welcome.md", WELCOME.to_owned()),
            ("dimuon-mass.svg", plot()),
            ("Analysis/notes.md", NOTES.to_owned()),
            ("Analysis/mass.csv", format!("mass_gev,events\n{table}")),
            ("Analysis/peak.py", SCRIPT.to_owned()),
        ],
        vec![("Welcome.md", WELCOME.to_owned()), ("Calibration/gains.csv", format!("channel,gain\n{gains}"))],
    ]
}

/// A file that is too large to travel with its name, so that a second site only lists it.
pub(super) fn job_output() -> (&'static str, String) {
    let masses = spectrum().flat_map(|(mass, events)| (0..events).map(move |_| mass));
    let lines: String = masses.enumerate().map(|(event, mass)| format!("{event},{mass}\n")).collect();
    ("job-output.csv", format!("event,mass_gev\n{lines}"))
}

/// The mass in GeV and the number of events of each bin.
fn spectrum() -> impl Iterator<Item = (i32, i32)> {
    (60..120).map(|mass| (mass, 12 + 2400 / (9 + (mass - 91) * (mass - 91))))
}

fn plot() -> String {
    let x = |mass: i32| 30 + (mass - 60) * 9;
    let outline: String =
        spectrum().map(|(mass, events)| format!("V{}H{}", 340 - events, x(mass + 1))).collect();
    let ticks: String =
        (60..=120).step_by(10).map(|mass| format!("<text x='{}' y='360'>{mass}</text>", x(mass))).collect();
    format!(
        "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 600 400' width='600' font-family='sans-serif' \
         text-anchor='middle'><path d='M30 340{outline}V340z' fill='#dce8f7' stroke='#2560a8'/>{ticks}\
         <text x='300' y='32'>Dimuon mass (example data)</text><text x='300' y='388'>GeV</text></svg>\n"
    )
}
