"""usage: report_verify.py REPORT PROOF CA_PEM
PROOF is REPORT.sig.json, or the output of `ward case show CASE --output json`. CA_PEM is the
cluster's ca.pem, and must come another way than the report: docs/guides/incident.md"""
import base64, hashlib, json, re, sys
if len(sys.argv) != 4: sys.exit(__doc__)
from cryptography import exceptions, x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
def read(path):
    with open(path, "rb") as file: return file.read()
def holds(by, signature, message):
    try: return by.public_key().verify(signature, message, ec.ECDSA(hashes.SHA256())) is None
    except exceptions.InvalidSignature: return False
def verified(proof, case, author):  # authority -> the operator's certificate -> statement -> file
    form = r"ward case report v1\ncase (\S+)\nsha256 ([0-9a-f]{64})\n"
    if not (stated := re.fullmatch(form, proof["statement"])): raise ValueError("it signs no report")
    if stated[2] != digest: raise ValueError("the file is not the one that was signed")
    cert = x509.load_der_x509_certificate(base64.b64decode(proof["certificate"]))
    if not any(holds(ca, cert.signature, cert.tbs_certificate_bytes) for ca in cas):
        raise ValueError("the certificate is not from this authority")
    names = cert.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    uri, = names.get_values_for_type(x509.UniformResourceIdentifier)
    if not (signer := re.fullmatch(r"spiffe://[^/]+/operator/([^/]+)", uri)):
        raise ValueError("the certificate is not an operator's")
    if not holds(cert, base64.b64decode(proof["signature"]), proof["statement"].encode()):
        raise ValueError("the signature is wrong")
    if case not in (None, stated[1]) or author not in (None, signer[1]):
        raise ValueError("it was stored in another case, or by another operator")
    return f"case {stated[1]}, signed by {signer[1]}, SHA-256 {digest}"
ERRORS = (AttributeError, KeyError, OSError, TypeError, ValueError, x509.ExtensionNotFound)
try:
    digest, given = hashlib.sha256(read(sys.argv[1])).hexdigest(), json.loads(read(sys.argv[2]))
    pems = re.findall(rb"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", read(sys.argv[3]), re.S)
    cas = [x509.load_pem_x509_certificate(pem) for pem in pems]
    proofs = [(given, None, None)] if "statement" in given else [
        (it["signature"], given["id"], it["author"]) for it in given["entries"]
        if it["action"] == "reported" and it["subject"] == digest]
except ERRORS as why: sys.exit(f"FAILED: cannot read the report, the proof or the authority: {why}")
bad = "the case has no report with this file's digest"
for proof in proofs:
    try: print("ok:", verified(*proof)); sys.exit(0)
    except ERRORS as why: bad = why
sys.exit(f"FAILED: {bad}")
