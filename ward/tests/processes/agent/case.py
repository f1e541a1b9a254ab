"""What a case of compare_with_vault.py consists of, and the reasons why answers may differ."""

from dataclasses import dataclass, field
from enum import Enum, auto
from functools import partial

# The fields that differ if only one of two answers has Vault's envelope, and the other has errors.
ENVELOPE_OR_ERRORS = (
    "request_id", "lease_id", "renewable", "lease_duration", "data", "wrap_info", "warnings",
    "auth", "mount_type", "errors",
)


class Reason(Enum):
    CALLER_ERROR = "Vault answers 500 to a mistake of the caller, which clients then repeat."
    STRING_LIMIT = "Vault refuses a JSON string of more than 1 MiB, and the agent does not."
    NULL = "Vault takes null for an empty value, and the agent for a missing one."
    MISSING_INPUT = "Vault signs a missing input as an empty one, and the agent refuses it."
    MALFORMED_SIGNATURE = "Vault refuses a signature with damaged ASN.1. For Ward it is not valid."
    BATCH_CONTEXT = "Vault refuses a batch in which an item lacks its context, the agent that item."
    ERROR_LIST = "A 404 or 405 of the agent has only a list of errors, some with a remedy."
    NEWEST_VERSION = "Ward encrypts only with the newest version of a key."
    MINIMUM_VERSIONS = "Ward's minimum version for encrypting rises with that for decrypting."
    KEY_TYPE = "Ward has four key types, and derives only from AES keys."
    KDF = "Ward derives keys with HKDF-SHA-512, and `kdf` says so."
    KEY_EXPORT = "The secret of a key never leaves the cluster."
    NONCE = "Ward chooses every nonce at random, so it has no convergent encryption."
    KEY_DELETION = "Only an operator destroys a key, after a waiting period."
    IMPLICIT_KEY = "Encrypting never creates a key, so a mistyped name is noticed."
    ALGORITHM = "Ward signs and authenticates whole inputs, with SHA-256 or Ed25519."
    ONE_PURPOSE = "A key has one purpose: only a key of the type hmac computes an HMAC."
    LIMIT = "Ward signs at most 4 096 bytes, and a secret has at most 48 KiB."
    NAME = "The name of a secret has only letters, digits and `/ - . _ = + @ : ~ ,`."
    VERSIONS = "Without max_versions, Ward displaces no version, so it refuses the 17th."
    VERSION_NUMBERS = "Ward never uses a version number twice, also after a deletion."
    AUTHORS = "Vault names the token that changed a secret. Ward has that in its audit log."
    UNDELETION = "Ward brings back a displaced version, and warns if only an operator can do so."
    DESTROYED_VERSION = "A current version that is destroyed also has a time of deletion."
    SETTINGS = "Mounts have no settings that an application can change, and no version expires."
    EXACT_NUMBERS = "Vault rounds the numbers of a secret to 53 bits, and the agent does not."
    NOT_SERVED = "The agent serves only transit, KV version 2 and what their clients need."
    SERVER_DETAILS = "The agent reports no key shares, build date or replication."
    TOKEN_LEASE = "The agent's token has no time of issue, and is always renewable for a day."
    NO_EFFECT = "Vault is silent about a parameter without effect. The agent warns or refuses."
    BROWSER = "The agent refuses requests that a page in a browser may have sent."


@dataclass
class Difference:
    """What the agent answers instead. With `fields`, all other fields must be equal."""

    reason: Reason
    status: int
    phrase: str
    fields: tuple = ()


class Token(Enum):
    RIGHT = auto()
    # Vault renews only a token that expires. The agent has only one token.
    RENEWABLE = auto()
    BEARER = auto()
    WRONG = auto()
    WRONG_BEARER = auto()
    NONE = auto()


class Earlier:
    """A value from the `data` of a saved answer of the same server, or of the other one."""

    def __init__(self, name, *path, change=None, foreign=False):
        self.name, self.path, self.change, self.foreign = name, path, change, foreign

    def value(self, server, other):
        value = (other if self.foreign else server).saved[self.name]
        for step in self.path:
            value = value[step]
        return self.change(value) if self.change else value

    def __repr__(self):
        notes = [self.change and self.change.__name__, self.foreign and "of the other server"]
        return "<" + " ".join(filter(None, [self.name, *notes])) + ">"


@dataclass
class Case:
    method: str
    # Below `/v1/`.
    path: str
    # Bytes are sent as they are, anything else as JSON.
    body: object = None
    token: Token = Token.RIGHT
    headers: dict = field(default_factory=dict)
    # The name by which `Earlier` finds the answer.
    save: str = ""
    # Text that clients search for, which both answers must contain.
    phrase: str = ""
    # The random plaintext that each server must return.
    plaintext: Earlier | None = None
    # Patterns for the fields of which only the JSON type is compared.
    varying: tuple = ()
    differs: Difference | None = None


get = partial(Case, "GET")
post = partial(Case, "POST")
put = partial(Case, "PUT")
delete = partial(Case, "DELETE")
listing = partial(Case, "LIST")
patch = partial(Case, "PATCH", headers={"Content-Type": "application/merge-patch+json"})


def refused(reason, phrase, status=400):
    return Difference(reason, status, phrase)


def caller_error(phrase):
    return refused(Reason.CALLER_ERROR, phrase)
