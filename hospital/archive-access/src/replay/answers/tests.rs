//! Conversations with receivers, and what is reported of each.

use super::*;

fn frame(segments: &str) -> Vec<u8> {
    format!("\x0b{segments}\x1c\r").into_bytes()
}

/// A message for each control id; several are a batch with the id `B`.
fn messages(ids: &str, modes: &str) -> Vec<u8> {
    let msh = |id| format!("MSH|^~\\&|||||||ORU^R01|{id}|P|2.5|||{modes}\r");
    let header = if ids.len() > 1 {
        "BHS|^~\\&|||||||||B\r"
    } else {
        ""
    };
    frame(&(header.to_owned() + &String::from_iter(ids.chars().map(msh))))
}

/// `>1` sends, `AA|1,AE|2` is a frame of answers, and `next` takes the outcome of what was sent.
#[track_caller]
fn check(modes: &str, steps: &str, expected: &[&str]) -> Answers {
    let mut answers = Answers::default();
    let mut sent = 0;
    for step in steps.split(' ') {
        match step {
            "next" => {
                let outcome = answers.take_outcome();
                answers.late.push((sent, outcome));
            }
            "finished" => answers.end_connection(Ending::Finished),
            "closed" => answers.end_connection(Ending::ClosedByReceiver),
            "unreadable" => answers.end_connection(Ending::Unreadable),
            "connect" => answers.begin_connection(),
            "waits" => assert_eq!(answers.unanswered(), Some(Outstanding::Required)),
            "empty" => assert!(answers.record(&frame("BHS|\rBTS|0\r")).is_some()),
            "empty-for-B" | "empty-for-X" => {
                let batch = format!("BHS|^~\\&|||||||||R|{}\rBTS|0\r", &step[10..]);
                assert!(answers.record(&frame(&batch)).is_some());
            }
            "block" => assert!(answers.record(&frame("\x06")).is_some()),
            _ if step.starts_with('>') => {
                sent += 1;
                let bytes = messages(&step[1..], modes);
                answers.begin(sent, &Message::in_frame(&bytes).unwrap(), true);
            }
            _ => {
                let acks = step.split(',').map(|it| format!("MSH|\rMSA|{it}\r"));
                assert!(answers.record(&frame(&String::from_iter(acks))).is_some());
            }
        }
    }
    let lines = answers
        .late
        .iter()
        .map(|(at, it)| format!("{at} {it:?}").replace('"', ""));
    let lines = Vec::from_iter(lines);
    let fits = lines
        .iter()
        .zip(expected)
        .all(|(line, start)| line.starts_with(start));
    assert!(fits && lines.len() == expected.len(), "{steps}: {lines:?}");
    answers
}

#[test]
fn each_message_of_a_batch_needs_its_answer() {
    let second = ["1 Refused(AE (message 2 of 3"];
    check("|", ">123 AA|1,AE|2,AA|3 next", &second);
    check("|", ">123 AA|3 waits AA|1 waits AE|2 next", &second);
    check("|", ">111 AA|1,AE|1,AA|1 next", &second);
    check("AL|AL", ">111 CA|1,CA|1,CA|1 AA|1,AE|1,AA|1 next", &second);
    check("|", ">12 AE|1,AR|2 next", &["1 Refused(AE", "1 Refused(AR"]);
    check("|", ">12 AA|1 closed next", &["1 Unconfirmed"]);
    check(
        "|",
        ">12 empty-for-X waits closed next",
        &["1 Unconfirmed"; 2],
    );
    for answer in ["AA|1,AA|2", "AA|B", "empty", "empty-for-B"] {
        check("|", &format!(">12 {answer} next"), &["1 Accepted(all 2"]);
    }
}

#[test]
fn an_answer_to_an_earlier_message_is_not_taken_for_the_present_one() {
    check(
        "|",
        ">1 AA|1 next >2 AA|1 waits AE|2 next",
        &["1 Accepted", "2 Refused"],
    );
    check("|", ">1 AA|9 AE|1 AA|1 next", &["1 Refused"]);
    let first = ["1 Accepted", "1 Refused"];
    check("|", ">1 block next >2 AE|1 waits", &first);
    check("AL|AL", ">1 CA|1 next closed connect >2 AE|1 waits", &first);
    check("ER|ER", ">1 next >2 AE|1", &["1 Unanswered", "1 Refused"]);
}

#[test]
fn answers_that_could_be_confused_get_separate_connections() {
    for (answer, next, expected) in [
        ("AA|1", "2", false),
        ("AA|1", "1", true),
        ("AA|", "2", true),
    ] {
        let answers = check("|", &format!(">1 {answer}"), &[]);
        let next = messages(next, "|");
        assert_eq!(
            answers.needs_new_connection(&Message::in_frame(&next).unwrap()),
            expected
        );
    }
}

#[test]
fn a_missing_answer_is_reported() {
    let committed = check("AL|AL", ">1 CA|1 next finished", &["1 Accepted(CA"]);
    assert_eq!(committed.only_committed, 1);
    let skipped = ["1 Accepted", "2 Accepted", "1 Unconfirmed"];
    check("AL|SU", ">1 CA|1 next >2 CA|2 AA|2 next finished", &skipped);
    let crossed = ["1 Unanswered", "2 Unanswered", "2 Unconfirmed"];
    check("ER|ER", ">1 next >2 next closed", &crossed);
    check("ER|ER", ">1 next >2 next finished", &crossed[..2]);
    check(
        "|",
        ">1 AA|1 next unreadable",
        &["1 Accepted", "1 Unconfirmed"],
    );
    for unreadable in ["MSH|\r", "MSH|\rMSA|AA|1\rMSH|\rMSA|XX|2\r", "BHS|\r"] {
        assert_eq!(check("|", ">12", &[]).record(&frame(unreadable)), None);
    }
}

#[test]
fn an_error_names_the_answers_that_came_before_it() {
    for (steps, expected) in [
        (">11 waits", "the receiver closed"),
        (">11 AA|1 waits", "the receiver accepted 1 of the 2 "),
        (">123 AA|1,AA|3 closed", "the receiver accepted 2 of the 3 "),
    ] {
        let error = check("", steps, &[]).with_accepted(ReplayError::Closed);
        assert!(error.to_string().starts_with(expected), "{error}");
        assert_eq!(error.reason(), ReplayError::Closed.reason());
    }
}
