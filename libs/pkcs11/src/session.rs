//! Loads a module and logs in to its token.
//!
//! A call initialises the module and finalises it again: many modules find a token that has
//! returned only then. Where that is slow, the session stays open for the next calls, since a
//! change of seals needs several within the deadlines of requests.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use cryptoki::context::{CInitializeArgs, CInitializeFlags, Pkcs11};
use cryptoki::error::{Error as ModuleError, RvError};
use cryptoki::session::{Session, UserType};

use super::error::TokenError;
use super::pin::Pin;
use super::settings::TokenSettings;

/// Runs `work` in a session that is logged in. Blocks as long as the module does.
pub(super) fn with_session<T>(
    settings: &TokenSettings,
    work: impl Fn(&Session) -> Result<T, TokenError>,
) -> Result<T, TokenError> {
    let module = load(&settings.module)?;
    let pin = Pin::read(settings)?;
    let mut retained = RETAINED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(login) = &*retained
        && login.pin_version == pin.version
        && login.time.elapsed() < LOGIN_AGE_MAX
        && let result @ (Ok(_) | Err(TokenError::NoKey(_) | TokenError::WrongKey(_))) =
            work(&login.session)
    {
        return result;
    }
    *retained = None;
    let begun = sys::clock::monotonic();
    let module = Initialized::new(module).map_err(|error| settings.describe(&error))?;
    let session = log_in(settings, &module.0, &pin);
    if matches!(session, Err(TokenError::WrongPin(_))) {
        pin.record_refusal(settings);
    }
    let login = Login {
        session: session?,
        _module: module,
        pin_version: pin.version,
        time: sys::clock::monotonic(),
    };
    let result = work(&login.session);
    let is_slow = login.time - begun > settings.timeout / 4;
    if is_slow {
        *retained = Some(login);
    }
    result
}

/// Dropped in this order: closing the session logs out, and then the module is finalised.
struct Login {
    session: Session,
    _module: Initialized,
    pin_version: String,
    time: Instant,
}

struct Initialized(Pkcs11);

impl Initialized {
    fn new(module: Pkcs11) -> Result<Self, ModuleError> {
        match module.initialize(CInitializeArgs::new(CInitializeFlags::OS_LOCKING_OK)) {
            Ok(()) | Err(ModuleError::Pkcs11(RvError::CryptokiAlreadyInitialized, _)) => {
                Ok(Self(module))
            }
            Err(error) => Err(error),
        }
    }
}

impl Drop for Initialized {
    fn drop(&mut self) {
        // A failure changes no result, and the next call initialises again.
        drop(self.0.clone().finalize());
    }
}

fn log_in(settings: &TokenSettings, module: &Pkcs11, pin: &Pin) -> Result<Session, TokenError> {
    let described = |error| settings.describe(&error);
    let slots = module
        .get_slots_with_token()
        .map_err(described)?
        .into_iter();
    let mut tokens = slots.filter_map(|slot| Some((slot, module.get_token_info(slot).ok()?)));
    let found = tokens.find(|(_, token)| token.label() == settings.token);
    let (slot, token) = found.ok_or_else(|| TokenError::Away(settings.token.clone()))?;
    if token.user_pin_locked() {
        return Err(TokenError::PinLocked(settings.token.clone()));
    }
    // Other nodes use up the same attempts, and some tokens erase their keys after the last.
    if token.user_pin_final_try() {
        return Err(TokenError::LastAttempt(settings.token.clone()));
    }
    // CloudHSM has no read-only sessions, and a write-protected token has no others.
    let session = module
        .open_rw_session(slot)
        .or_else(|_| module.open_ro_session(slot));
    let session = session.map_err(described)?;
    match session.login_with_raw(UserType::User, &pin.secret) {
        Ok(()) | Err(ModuleError::Pkcs11(RvError::UserAlreadyLoggedIn, _)) => Ok(session),
        Err(error) => Err(described(error)),
    }
}

/// Loads a module once. It is never unloaded: it may have threads of its own.
fn load(path: &Path) -> Result<Pkcs11, TokenError> {
    let mut modules = MODULES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(module) = modules.get(path) {
        return Ok(module.clone());
    }
    let module = Pkcs11::new(path).map_err(|error| TokenError::Module {
        path: path.to_owned(),
        why: error.to_string(),
    })?;
    modules.insert(path.to_owned(), module.clone());
    Ok(module)
}

// A module's state belongs to the process, so these do, too.
static MODULES: Mutex<BTreeMap<PathBuf, Pkcs11>> = Mutex::new(BTreeMap::new());
static RETAINED: Mutex<Option<Login>> = Mutex::new(None);

/// An older login is no evidence that the token still accepts the PIN.
const LOGIN_AGE_MAX: Duration = Duration::from_secs(600);
