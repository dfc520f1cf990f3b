// franz-go answers cases.py.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const topic = "secured"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func login(mechanism, secret string) sasl.Mechanism {
	switch mechanism {
	case "PLAIN":
		return plain.Auth{User: "alice", Pass: secret}.AsMechanism()
	case "SCRAM-SHA-256":
		return scram.Auth{User: "alice", Pass: secret}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: "alice", Pass: secret}.AsSha512Mechanism()
	case "OAUTHBEARER":
		return oauth.Auth{Token: string(must(os.ReadFile(secret)))}.AsMechanism()
	}
	alice := client.NewWithKeytab("alice", "HOME", must(keytab.Load("alice.keytab")), must(config.Load("krb5.conf")), client.DisablePAFXFAST(true))
	return kerberos.Auth{Client: alice, Service: secret, PersistAfterAuth: true}.AsMechanism()
}

// Keeps why a connection could not be used: the client itself only tries again.
type complaints struct{ last atomic.Value }

func (*complaints) Level() kgo.LogLevel { return kgo.LogLevelWarn }
func (c *complaints) Log(_ kgo.LogLevel, message string, fields ...any) {
	c.last.Store(fmt.Sprint(message, fields))
}

func writeAndRead(name, bootstrap, protocol, mechanism, secret string) string {
	heard := &complaints{}
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.FetchMaxWait(50 * time.Millisecond), kgo.WithLogger(heard)}
	secured := &tls.Config{RootCAs: x509.NewCertPool()}
	secured.RootCAs.AppendCertsFromPEM(must(os.ReadFile("authority.crt")))
	if protocol == "SSL" {
		secured.Certificates = append(secured.Certificates, must(tls.LoadX509KeyPair(secret+".crt", secret+".key")))
	} else {
		options = append(options, kgo.SASL(login(mechanism, secret)))
	}
	if strings.HasSuffix(protocol, "SSL") {
		options = append(options, kgo.DialTLSConfig(secured))
	}
	kafka := must(kgo.NewClient(options...))
	defer kafka.Close()
	limited, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := kafka.Ping(limited); err != nil {
		return fmt.Sprint(err, heard.last.Load())
	}
	written, err := kafka.ProduceSync(limited, &kgo.Record{Topic: topic, Value: []byte(name)}).First()
	if err != nil {
		return fmt.Sprint(err, heard.last.Load())
	}
	kafka.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(written.Offset)}})
	fetched := kafka.PollFetches(limited)
	if records := fetched.Records(); len(records) == 0 || string(records[0].Value) != name {
		return fmt.Sprint("the record did not come: ", fetched.Err())
	}
	return "read"
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		f := strings.Split(lines.Text(), "\t")
		fmt.Printf("%s\t%s\n", f[0], strings.Join(strings.Fields(writeAndRead(f[0], f[1], f[2], f[3], f[4])), " "))
	}
}
