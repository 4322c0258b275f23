"""Client certificates of the stack's authority, with chosen dates."""

from datetime import datetime, timedelta, timezone
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, load_pem_private_key

from tests.rig import ENV

FAR = "127.1"  # 127.0.0.1 in a spelling that relmq does not take for loopback
FILES = {"ca_file": "ca.pem", "cert_file": "client.pem", "key_file": "client.key"}


def of_stack(name):
    return Path(ENV["RELMQ_TLS_DIR"]) / name


def issue(name, from_s=-7200, until_s=7200, issuer="ca"):
    """Returns the contents of client.pem and client.key. The times count from now."""
    now, key = datetime.now(timezone.utc), ec.generate_private_key(ec.SECP256R1())
    certificate = (
        x509.CertificateBuilder().subject_name(x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)]))
        .issuer_name(x509.load_pem_x509_certificate(of_stack(f"{issuer}.pem").read_bytes()).subject)
        .public_key(key.public_key()).serial_number(x509.random_serial_number())
        .not_valid_before(now + timedelta(seconds=from_s)).not_valid_after(now + timedelta(seconds=until_s))
        .sign(load_pem_private_key(of_stack(f"{issuer}.key").read_bytes(), None), hashes.SHA256()))
    return certificate.public_bytes(Encoding.PEM), key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())


def install(folder, name, **options):
    """Writes the three FILES."""
    for file, content in zip(FILES.values(), (of_stack("ca.pem").read_bytes(), *issue(name, **options))):
        (folder / file).write_bytes(content)
