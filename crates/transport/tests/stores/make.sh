#!/bin/sh
# Makes the files of this folder anew, with OpenSSL 3.0 and keytool. Stores have the password store-secret, keys that
# have one of their own key-secret.
set -eu
cd "$(dirname "$0")"
rm -f ./*.pem ./*.p12 ./*.jks
DAYS=30000
EC="-newkey ec -pkeyopt ec_paramgen_curve:P-256"
KEYTOOL="keytool -J-XX:TieredStopAtLevel=1 -noprompt -storepass store-secret"

# issue NAME ISSUER SUBJECT KEY EXTENSIONS [DAYS]: without extensions a certificate is of version 1.
issue() {
    openssl req -new $4 -nodes -keyout "$1.key.pem" -utf8 -multivalue-rdn -subj "$3" -out request.pem
    printf "$5" > extensions.pem
    openssl x509 -req -in request.pem -CA "$2.pem" -CAkey "$2.key.pem" -days "${6:-$DAYS}" -out "$1.pem" \
        ${5:+-extfile extensions.pem}
}
HERE='subjectAltName=DNS:localhost,DNS:*.nodes.example,IP:127.0.0.1,IP:127.0.0.10\n'
openssl req -x509 $EC -nodes -keyout authority.key.pem -subj /CN=authority -days $DAYS -out authority.pem
issue between authority /CN=between "$EC" 'basicConstraints=critical,CA:true\n'
issue node between /O=Tests/CN=node "-newkey rsa:2048" "$HERE"
cat between.pem >> node.pem
issue renewed authority /O=Tests/CN=node "$EC" "$HERE"
issue expired authority /O=Tests/CN=node "$EC" "$HERE" -1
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
OWN="-genkeypair -alias own -dname CN=localhost -validity $DAYS"
$KEYTOOL $OWN -keyalg EC -storetype PKCS12 -keystore keytool.p12
$KEYTOOL $OWN -keyalg RSA -storetype JKS -keypass key-secret -keystore keytool.jks
rm request.pem extensions.pem authority.key.pem between.pem between.key.pem
