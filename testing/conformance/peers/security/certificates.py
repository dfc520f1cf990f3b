#!/usr/bin/env python3
"""An authority and what it issues, by openssl, as files of a folder: certificates.py FOLDER makes those of a node,
and java.properties for the clients that trust it."""
import os, pathlib, subprocess, sys, time

EC, RSA = "ec -pkeyopt ec_paramgen_curve:P-256", "rsa:2048"
WEEK = 7 * 86400
CONFIGURATION = """[ca]
default_ca = ours
[ours]
database = issued
serial = serial
new_certs_dir = .
default_md = sha256
unique_subject = no
policy = policy
x509_extensions = extensions
[policy]
commonName = supplied
[extensions]
subjectAltName = DNS:localhost,IP:127.0.0.1
"""


def openssl(words, given=b""):
    done = subprocess.run(["openssl", *words.split()], input=given, capture_output=True)
    assert not done.returncode, f"openssl {words}: {done.stderr.decode()}"
    return done.stdout


def authority(name):
    """All have the same subject, so that a client shows a forged certificate as readily as a true one."""
    for file, text in ("openssl.conf", CONFIGURATION), ("issued", ""), ("serial", "01\n"):
        pathlib.Path(file).write_text(text)
    usage = "keyUsage=critical,keyCertSign,cRLSign"  # Python's default context requires it.
    openssl(f"req -x509 -newkey {EC} -nodes -keyout {name}.key -subj /CN=authority -days 8 -addext {usage} -out {name}.crt")


def issue(name, subject, by="authority", key=EC, seconds=WEEK):
    """NAME.key, NAME.crt, and both in NAME.pem. Returns when it ends."""
    openssl(f"req -new -newkey {key} -nodes -keyout {name}.key -subj /CN={subject} -out request")
    ends = int(time.time()) + seconds
    until = time.strftime("%y%m%d%H%M%SZ", time.gmtime(ends))
    openssl(f"ca -batch -notext -config openssl.conf -cert {by}.crt -keyfile {by}.key -enddate {until} -in request -out {name}.crt")
    pathlib.Path(f"{name}.pem").write_text("".join(pathlib.Path(f"{name}.{part}").read_text() for part in ("key", "crt")))
    return ends


def of_a_node():
    """Makes them here, and returns the lines of server.properties that use them."""
    authority("authority")
    issue("node", "node")
    return "".join(f"ssl.{store}.type=PEM\nssl.{store}.location={os.getcwd()}/{file}\n"
                   for store, file in (("keystore", "node.pem"), ("truststore", "authority.crt")))


if __name__ == "__main__":
    os.chdir(sys.argv[1])
    print(of_a_node(), end="")
    pathlib.Path("java.properties").write_text(f"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={os.getcwd()}/authority.crt\n")
