"""A private certificate authority, whose certificates pass strict verification."""

import datetime as dt
import ipaddress
import ssl

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

DAY = dt.timedelta(days=1)


class Authority:
    def __init__(self, folder):
        self.folder = folder
        self._key = ec.generate_private_key(ec.SECP256R1())
        self._name = x509.Name.from_rfc4514_string("CN=Test authority")
        signing = x509.KeyUsage(*[False] * 5, True, True, False, False)
        builder = self._builder(self._name, self._key, DAY).add_extension(signing, True)
        self.pem = self._signed(builder.add_extension(x509.BasicConstraints(True, None), True))
        self.path = folder / "ca.pem"
        folder.mkdir(exist_ok=True)
        self.path.write_bytes(self.pem)

    def _builder(self, subject, key, lifetime):
        now = dt.datetime.now(dt.UTC)
        public = key.public_key()
        return (
            x509.CertificateBuilder(
                self._name, subject, public, x509.random_serial_number(), now - 2 * DAY, now + lifetime
            )
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(public), False)
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key()), False)
        )

    def _signed(self, builder):
        return builder.sign(self._key, hashes.SHA256()).public_bytes(Encoding.PEM)

    def issue(self, name, *, expired=False, encryption=None, key_format=PrivateFormat.PKCS8):
        """Return the path of a file with a certificate and its key."""
        key = ec.generate_private_key(ec.SECP256R1())
        builder = self._builder(x509.Name.from_rfc4514_string(f"CN={name}"), key, -DAY if expired else DAY)
        alternative = x509.IPAddress(ipaddress.ip_address(name)) if name[0].isdigit() else x509.DNSName(name)
        public = self._signed(builder.add_extension(x509.SubjectAlternativeName([alternative]), False))
        path = self.folder / f"{name}.pem"
        path.write_bytes(public + key.private_bytes(Encoding.PEM, key_format, encryption or NoEncryption()))
        return path

    def revocation_list(self, *paths):
        now = dt.datetime.now(dt.UTC)
        serials = [x509.load_pem_x509_certificate(path.read_bytes()).serial_number for path in paths]
        revoked = [x509.RevokedCertificateBuilder(serial, now - DAY).build() for serial in serials]
        return self._signed(
            x509.CertificateRevocationListBuilder(self._name, now - DAY, now + DAY, [], revoked)
        )

    def server_context(self, path, **settings):
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=self.path)
        context.load_cert_chain(path)
        for name, value in settings.items():
            setattr(context, name, value)
        return context
