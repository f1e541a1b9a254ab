//! Makes the keys: many callers at once, as applications are.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use common::error::Error;
use common::reason::Reason;
use envelope::context::EncryptionContext;
use kms_client::Client;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

/// Callers at once: an fdatasync is shared by what arrives together.
const CALLERS: usize = 128;

/// How often the rate is reported.
const STEPS: usize = 20;

/// Keys of which one ciphertext is returned.
const SAMPLES: usize = 100;

enum Event {
    Created,
    Repeated,
    Sampled(Sample),
}

/// Creates `keys` keys. Returns ciphertexts of some, and how many calls were repeated.
pub async fn create_keys(
    client: &Client,
    keys: usize,
    progress: &mut dyn FnMut(&str),
) -> (Vec<Sample>, usize) {
    let next = Arc::new(AtomicUsize::new(0));
    let (sender, mut receiver) = unbounded_channel();
    let callers: Vec<_> = (0..CALLERS)
        .map(|_| {
            let caller = create_until(client.clone(), next.clone(), keys, sender.clone());
            sys::task::spawn("caller", caller)
        })
        .collect();
    drop(sender);
    let mut made = 0;
    let mut repeated = 0;
    let mut samples = Vec::new();
    let mut before = sys::clock::monotonic();
    let step = keys.div_ceil(STEPS).max(1);
    while let Some(what) = receiver.recv().await {
        match what {
            Event::Sampled(sample) => samples.push(sample),
            Event::Repeated => repeated += 1,
            Event::Created => {
                made += 1;
                if made % step == 0 {
                    let now = sys::clock::monotonic();
                    let rate = step as f64 / now.duration_since(before).as_secs_f64();
                    progress(&format!("{made:>9} keys, {rate:>8.0} keys/s"));
                    before = now;
                }
            }
        }
    }
    for caller in callers {
        caller.await.expect("every key is acknowledged");
    }
    retry(LAST, || create(client, LAST)).await;
    (samples, repeated)
}

/// Creates a key; its name is used once.
async fn create(client: &Client, name: &str) -> Result<(), Error> {
    match client.create_key(name).await {
        Ok(_) => Ok(()),
        // An earlier call created it, and the answer was lost.
        Err(error) if error.reason() == Reason::NameTaken => Ok(()),
        Err(error) => Err(error),
    }
}

async fn create_until(
    client: Client,
    next: Arc<AtomicUsize>,
    keys: usize,
    sender: UnboundedSender<Event>,
) {
    let every = keys.div_ceil(SAMPLES).max(1);
    loop {
        let number = next.fetch_add(1, Ordering::Relaxed);
        if number >= keys {
            return;
        }
        let name = name(number);
        let calls = AtomicUsize::new(0);
        let count = || {
            calls.fetch_add(1, Ordering::Relaxed);
            create(&client, &name)
        };
        retry(&name, count).await;
        for _ in 1..calls.into_inner() {
            sender.send(Event::Repeated).expect("it is listened to");
        }
        if number.is_multiple_of(every) {
            let context = EncryptionContext::new();
            let seal = || client.encrypt(name.as_str(), name.as_bytes(), &context);
            let blob = retry(&name, seal).await.blob;
            let sample = Sample { name, blob };
            sender
                .send(Event::Sampled(sample))
                .expect("it is listened to");
        }
        sender.send(Event::Created).expect("it is listened to");
    }
}

fn name(number: usize) -> String {
    format!("{}{number:08}", PREFIX)
}

/// The key that is made when all the others are: a node that has it has them.
pub(crate) const LAST: &str = "last";

/// A ciphertext of a key's own name.
pub struct Sample {
    /// The key, and the plaintext.
    pub name: String,
    pub blob: Vec<u8>,
}

/// Calls until the cluster answers, as a caller does whose cluster is between two leaders or has
/// no time: again.
///
/// # Panics
/// When it is refused for a reason that stays, or time after time.
pub(crate) async fn retry<T, Call>(what: &str, call: impl Fn() -> Call) -> T
where
    Call: Future<Output = Result<T, Error>>,
{
    for _ in 0..ATTEMPTS_MAX {
        match call().await {
            Ok(answer) => return answer,
            Err(error) if error.reason().may_pass() => {}
            Err(error) => panic!("{what}: {error}"),
        }
    }
    panic!("{what}: not answered in {ATTEMPTS_MAX} tries");
}

/// What the names of the keys begin with.
pub(crate) const PREFIX: &str = "many/";

/// Attempts for one answer, each with the client library's deadline of ten seconds.
pub(crate) const ATTEMPTS_MAX: usize = 30;
