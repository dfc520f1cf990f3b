#!/bin/sh
# Makes the files of this folder anew, with OpenSSL 3.0 and keytool. Stores have the password store-secret, keys that
# have one of their own key-secret.
set -eu
cd "$(dirname "$0")"
rm -f ./*.pem ./*.p12 ./*.jks
EC="-newkey ec -pkeyopt ec_paramgen_curve:P-256"
KEYTOOL="keytool -J-XX:TieredStopAtLevel=1 -noprompt -storepass store-secret"

# They begin in the past, so that a machine whose clock is behind takes them too. Only `openssl ca` can say so.
WORK=$(mktemp -d)
printf '[ca]\ndefault_ca=it\n[it]\ndatabase=%s/index\nserial=%s/serial\nunique_subject=no\npolicy=any\n[any]\n' "$WORK" "$WORK" > "$WORK/ca.cnf"
: > "$WORK/index"

# issue NAME ISSUER SUBJECT KEY EXTENSIONS [END]: without extensions a certificate is of version 1.
issue() {
    openssl req -new $4 -nodes -keyout "$1.key.pem" -utf8 -multivalue-rdn -subj "$3" -out request.pem
    printf "$5" > extensions.pem
    if [ "$1" = "$2" ]; then signer=-selfsign; else signer="-cert $2.pem"; fi
    openssl ca -config "$WORK/ca.cnf" -batch -notext -preserveDN -rand_serial -md sha256 -outdir "$WORK" -in request.pem \
        $signer -keyfile "$2.key.pem" -startdate 20200101000000Z -enddate "${6:-21090101000000Z}" -out "$1.pem" \
        ${5:+-extfile extensions.pem}
}
HERE='subjectAltName=DNS:localhost,DNS:*.nodes.example,IP:127.0.0.1,IP:127.0.0.10\n'
issue authority authority /CN=authority "$EC" 'basicConstraints=critical,CA:true\n'
issue between authority /CN=between "$EC" 'basicConstraints=critical,CA:true\n'
issue node between /O=Tests/CN=node "-newkey rsa:2048" "$HERE"
cat between.pem >> node.pem
issue renewed authority /O=Tests/CN=node "$EC" "$HERE"
issue expired authority /O=Tests/CN=node "$EC" "$HERE" 20210101000000Z
issue alice authority '/C=DE/O=Müller, Sons/OU=a+UID=7/CN=Alice/emailAddress=a@b.c' "$EC" 'extendedKeyUsage=clientAuth\n'
issue old authority /CN=localhost "$EC" ''
issue forged alice /CN=localhost "$EC" "$HERE"

openssl pkcs8 -topk8 -in renewed.key.pem -passout pass:key-secret -out renewed.aes.pem
openssl pkcs8 -topk8 -in renewed.key.pem -passout pass:key-secret -v1 PBE-SHA1-3DES -out renewed.des.pem
openssl ec -in renewed.key.pem -out renewed.sec1.pem
EXPORT="openssl pkcs12 -export -in node.pem -inkey node.key.pem -passout pass:store-secret"
$EXPORT -out openssl.p12
$EXPORT -legacy -out legacy.p12

for type in jks:JKS p12:PKCS12; do
    $KEYTOOL -importcert -alias authority -file authority.pem -storetype "${type#*:}" -keystore "trust.${type%:*}"
done
OWN="-genkeypair -alias own -dname CN=localhost -startdate 2020/01/01 -validity 32500"
$KEYTOOL $OWN -keyalg EC -storetype PKCS12 -keystore keytool.p12
$KEYTOOL $OWN -keyalg RSA -storetype JKS -keypass key-secret -keystore keytool.jks
rm -r "$WORK" request.pem extensions.pem authority.key.pem between.pem between.key.pem
