// Writes or reads with sarama 1.38: write|read BOOTSTRAP AUTHORITY USER PASSWORD TOPIC.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/Shopify/sarama"
	"github.com/xdg-go/scram"
)

type login struct{ *scram.ClientConversation }

func (l *login) Begin(user, password, authorization string) error {
	client, err := scram.SHA512.NewClient(user, password, authorization)
	if err == nil {
		l.ClientConversation = client.NewConversation()
	}
	return err
}

type printer struct{}

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println(string(message.Value))
		session.MarkMessage(message, "")
	}
	return nil
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	brokers, topic := strings.Split(os.Args[2], ","), os.Args[6]
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(must(os.ReadFile(os.Args[3])))

	config := sarama.NewConfig()
	config.Version = sarama.V2_8_0_0
	config.Net.TLS.Enable, config.Net.TLS.Config = true, &tls.Config{RootCAs: authorities}
	config.Net.SASL.Enable, config.Net.SASL.Mechanism = true, sarama.SASLTypeSCRAMSHA512
	config.Net.SASL.User, config.Net.SASL.Password = os.Args[4], os.Args[5]
	config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &login{} }
	config.Producer.RequiredAcks, config.Producer.Return.Successes = sarama.WaitForAll, true
	config.Producer.Retry.Max = 1000
	config.Consumer.Offsets.Initial = sarama.OffsetOldest

	if os.Args[1] == "write" {
		producer := must(sarama.NewSyncProducer(brokers, config))
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			message := sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(lines.Text())}
			if _, _, err := producer.SendMessage(&message); err != nil {
				log.Fatal(err)
			}
		}
		return
	}
	group := must(sarama.NewConsumerGroup(brokers, topic, config))
	for {
		if err := group.Consume(context.Background(), []string{topic}, printer{}); err != nil {
			log.Print(err)
			time.Sleep(time.Second)
		}
	}
}
