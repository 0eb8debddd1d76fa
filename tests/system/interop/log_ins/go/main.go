// Writes a record with franz-go: bootstrap topic value mechanism user secret authority [certificate]
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func main() {
	bootstrap, topic, value, mechanism := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	user, secret, authority := os.Args[5], os.Args[6], os.Args[7]
	ways := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: user, Pass: secret}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: user, Pass: secret}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: user, Pass: secret}.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: secret}.AsMechanism(),
	}
	pem, err := os.ReadFile(authority)
	check(err)
	encryption := &tls.Config{RootCAs: x509.NewCertPool()}
	encryption.RootCAs.AppendCertsFromPEM(pem)
	if len(os.Args) > 8 {
		own, err := tls.LoadX509KeyPair(os.Args[8], os.Args[8])
		check(err)
		encryption.Certificates = []tls.Certificate{own}
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(bootstrap), kgo.SASL(ways[mechanism]), kgo.DialTLSConfig(encryption))
	check(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	check(client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
