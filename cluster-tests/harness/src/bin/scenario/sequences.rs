//! Runs a campaign of generated sequences or replays one, and prints what it finds.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use cluster_harness::process::keepalived;
use cluster_harness::scenario::sequences::{
    self, Counts, Failure, Inconclusive, Record, Report, Setup, Step, Topic,
};

#[derive(Args)]
pub(super) struct Arguments {
    /// How many sequences, with consecutive seeds.
    #[arg(default_value_t = 20)]
    sequences: usize,
    /// What the sequences are about.
    #[arg(long, default_value = "traffic", conflicts_with_all = ["replay", "only_boxes"])]
    topic: Topic,
    /// Begin no further sequence after so many minutes.
    #[arg(long)]
    minutes: Option<u64>,
    /// Steps of each sequence.
    #[arg(long, default_value_t = 40)]
    steps: usize,
    /// The first seed; by default WARD_SEED, or a random one.
    #[arg(long)]
    seed: Option<u64>,
    /// Skip the even seeds, whose sequences have no box and no check of plain text.
    #[arg(long, conflicts_with = "replay")]
    only_boxes: bool,
    /// Run the steps of this file instead.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["sequences", "minutes", "steps", "seed"])]
    replay: Option<PathBuf>,
    /// The most replays for shortening a failure [default: 20; with --replay, 0].
    #[arg(long, value_name = "REPLAYS")]
    shorten: Option<usize>,
    /// The keepalived.conf of the version under test.
    #[arg(long, value_name = "FILE", default_value = keepalived::SHIPPED_FILE)]
    keepalived: PathBuf,
    /// Print each step with Ward's output.
    #[arg(long)]
    verbose: bool,
}

pub(super) fn run(ward: &Path, dir: &Path, arguments: &Arguments) {
    let setup = Setup {
        ward: ward.to_owned(),
        keepalived_file: arguments.keepalived.clone(),
        dir: dir.to_owned(),
    };

    match &arguments.replay {
        Some(file) => replay(&setup, arguments, file),
        None => campaign(&setup, arguments),
    }
}

fn campaign(setup: &Setup, arguments: &Arguments) {
    let topic = arguments.topic;
    assert_possible(topic);

    let first_seed = super::or_random(arguments.seed);
    let duration = arguments.minutes.map_or(Duration::MAX, Duration::from_mins);
    let begun = sys::clock::monotonic();
    let mut results = Results::new(topic);

    let seeds = (0..)
        .map(|number| first_seed.wrapping_add(number))
        .filter(|seed| !arguments.only_boxes || sequences::has_box(*seed))
        .take(arguments.sequences);

    for seed in seeds.take_while(|_| begun.elapsed() < duration) {
        let observer = |record: &Record| print_step(arguments, record);

        println!("seed {seed} begins after {:.0?}", begun.elapsed());
        let report = sequences::generate(setup, topic, seed, arguments.steps, &observer);
        results.add(&format!("seed {seed}"), &report);
    }

    println!("\nafter {:.0?}:\n{}", begun.elapsed(), results.counts);
    results.print_failures(setup, arguments.shorten.unwrap_or(20));
    results.assert_success();

    // A single sequence lacks some kinds by design.
    if arguments.sequences > 1 {
        let mut never_done = results.counts.never_done();
        never_done.retain(|kind| !arguments.only_boxes || kind.is_inline());

        assert!(
            never_done.is_empty(),
            "these kinds never succeeded: {never_done:?}"
        );
    }
}

fn replay(setup: &Setup, arguments: &Arguments, file: &Path) {
    let text = fs::read_to_string(file).expect("the file of --replay can be read");
    let steps = Step::parse_all(&text).expect("a list of steps");
    let topic = Topic::of(&steps);
    assert_possible(topic);

    let report = sequences::replay(setup, &steps, &|record| print_step(arguments, record));

    let mut results = Results::new(topic);
    results.add(&file.display().to_string(), &report);
    results.print_failures(setup, arguments.shorten.unwrap_or(0));
    results.assert_success();
}

fn assert_possible(topic: Topic) {
    assert!(
        Setup::is_possible(topic),
        "sequences need {}",
        Setup::needs(topic)
    );
}

fn print_step(arguments: &Arguments, record: &Record) {
    if arguments.verbose {
        let result = if record.is_done { "done" } else { "refused" };
        println!("  {result}: {}", record.step);

        for line in record.output.lines() {
            println!("    | {line}");
        }
    }

    for violation in &record.violations {
        println!("  VIOLATION after `{}`: {violation}", record.step);
    }
}

struct Results {
    topic: Topic,
    counts: Counts,
    /// The shortest of all failures that are alike, with the seed or file that it came from.
    failures: Vec<(String, Failure)>,
    inconclusive_count: usize,
}

impl Results {
    fn new(topic: Topic) -> Self {
        Self {
            topic,
            counts: Counts::new(topic),
            failures: Vec::new(),
            inconclusive_count: 0,
        }
    }

    fn add(&mut self, origin: &str, report: &Report) {
        let steps = report.records.len();
        let evidence = match self.topic {
            Topic::Traffic => format!("{} messages had to arrive", report.required_flows),
            Topic::Keys => report.opened.to_string(),
            Topic::Access => report.attempts.to_string(),
        };
        println!("{origin}: {steps} steps, {evidence}");

        if report.plain_text.controls > 0 {
            println!("{origin}: {}", report.plain_text);
        }

        if let Some(Inconclusive(reason)) = &report.inconclusive {
            println!("{origin} is inconclusive {reason}");
            self.inconclusive_count += 1;
        }

        for record in &report.records {
            self.counts.add(record);
        }

        for failure in report.failures() {
            let mut known = self.failures.iter_mut();

            match known.find(|(_, other)| other.is_like(&failure)) {
                None => self.failures.push((origin.to_owned(), failure)),
                Some((_, other)) if other.step_count() <= failure.step_count() => {}
                Some(longer) => *longer = (origin.to_owned(), failure),
            }
        }
    }

    fn print_failures(&self, setup: &Setup, replays_max: usize) {
        let replay = |steps: &[Step]| sequences::replay(setup, steps, &|_| {}).failures();

        for (origin, failure) in &self.failures {
            let shortest = sequences::shorten(failure.clone(), replays_max, replay);
            println!("# From {origin}. To repeat it, save these lines for --replay.\n{shortest}");
        }
    }

    fn assert_success(&self) {
        assert_eq!(self.failures.len(), 0, "distinct violations");
        assert_eq!(self.inconclusive_count, 0, "inconclusive sequences");
    }
}
