// Transactions of franz-go and sarama: arguments, and what is printed, as clients/__init__.py has
// it. The first argument is the client, the second the release whose protocol it may speak, or "".
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

var bootstrap, topic, release string

// producer is as much of a transactional producer as is tried.
type producer interface {
	begin() error
	write(value string) error
	offsets() error
	end(commit bool) error
	close()
}

func main() {
	open := openFranz
	if os.Args[1] == "sarama" {
		open = openSarama
	}
	release, bootstrap, topic = os.Args[2], os.Args[3], os.Args[4]
	tell("commit", func() error {
		return with(open, "commit", 60*time.Second, func(p producer) error {
			return errors.Join(p.write("commit"), p.end(true), p.begin(), p.write("commit"), p.end(true))
		})
	})
	tell("abort", func() error {
		return with(open, "abort", 60*time.Second, func(p producer) error {
			return errors.Join(p.write("abort"), p.end(false))
		})
	})
	tell("offsets", func() error {
		return with(open, "offsets", 60*time.Second, func(p producer) error {
			return errors.Join(p.write("offsets"), p.offsets(), p.end(true))
		})
	})
	tell("too late", func() error {
		return with(open, "late", time.Second, func(p producer) error {
			if err := p.write("late"); err != nil {
				return err
			}
			time.Sleep(4 * time.Second)
			return p.end(true)
		})
	})
	tell("replaced", func() error {
		return with(open, "replaced", 60*time.Second, func(p producer) error {
			if err := p.write("replaced"); err != nil {
				return err
			}
			if err := with(open, "replaced", 60*time.Second, func(producer) error { return nil }); err != nil {
				return err
			}
			return p.end(true)
		})
	})
	tell("timeout above the maximum", func() error {
		return with(open, "long", 2000*time.Second, func(producer) error { return nil })
	})
}

func tell(what string, step func() error) {
	said := "ok"
	if err := step(); err != nil {
		var known *kerr.Error
		var code sarama.KError
		if errors.As(err, &code) {
			err = kerr.ErrorForCode(int16(code))
		}
		if errors.As(err, &known) {
			said = known.Message
		} else {
			said = strings.ReplaceAll(err.Error(), "\n", "; ")
		}
	}
	fmt.Printf("%s\t%s\n", what, said)
}

type opener func(name string, timeout time.Duration) (producer, error)

func with(open opener, name string, timeout time.Duration, use func(producer) error) error {
	p, err := open(name, timeout)
	if err != nil {
		return err
	}
	defer p.close()
	if err := p.begin(); err != nil {
		return err
	}
	return use(p)
}

// -- franz-go, whose session reads from the topic what it commits as read

type franz struct{ session *kgo.GroupTransactSession }

func openFranz(name string, timeout time.Duration) (producer, error) {
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.TransactionalID(topic + "-" + name),
		kgo.TransactionTimeout(timeout), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumerGroup(topic + "-" + name), kgo.ConsumeTopics(topic), kgo.RequireStableFetchOffsets(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}
	if name == "offsets" {
		options = append(options, kgo.ConsumerGroup(topic))
	}
	if release != "" {
		options = append(options, kgo.MaxVersions(kversion.FromString("v"+release)))
	}
	session, err := kgo.NewGroupTransactSession(options...)
	if err != nil {
		return nil, err
	}
	_, _, err = session.Client().ProducerID(context.Background())
	if err != nil {
		session.Close()
		return nil, err
	}
	return franz{session}, nil
}

func (f franz) begin() error { return f.session.Begin() }

func (f franz) write(value string) error {
	for partition := int32(0); partition < 2; partition++ {
		record := &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)}
		if err := f.session.ProduceSync(context.Background(), record).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

func (f franz) offsets() error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return f.session.PollFetches(ctx).Err()
}

func (f franz) end(commit bool) error {
	committed, err := f.session.End(context.Background(), kgo.TransactionEndTry(commit))
	if err == nil && committed != commit {
		return errors.New("aborted by the session")
	}
	return err
}

func (f franz) close() { f.session.Close() }

// -- sarama

type shopify struct{ sarama.SyncProducer }

func openSarama(name string, timeout time.Duration) (producer, error) {
	settings := sarama.NewConfig()
	if release != "" {
		version, err := sarama.ParseKafkaVersion(release + ".0")
		if err != nil {
			return nil, err
		}
		settings.Version = version
	} else {
		settings.Version = sarama.MaxVersion
	}
	settings.Producer.Idempotent = true
	settings.Producer.Return.Successes = true
	settings.Producer.RequiredAcks = sarama.WaitForAll
	settings.Producer.Partitioner = sarama.NewManualPartitioner
	settings.Producer.Transaction.ID = topic + "-" + name
	settings.Producer.Transaction.Timeout = timeout
	settings.Net.MaxOpenRequests = 1
	p, err := sarama.NewSyncProducer(strings.Split(bootstrap, ","), settings)
	if err != nil {
		return nil, err
	}
	return shopify{p}, nil
}

func (s shopify) begin() error { return s.BeginTxn() }

func (s shopify) write(value string) error {
	for partition := int32(0); partition < 2; partition++ {
		message := &sarama.ProducerMessage{Topic: topic, Partition: partition, Value: sarama.StringEncoder(value)}
		if _, _, err := s.SendMessage(message); err != nil {
			return err
		}
	}
	return nil
}

func (s shopify) offsets() error {
	offset := &sarama.PartitionOffsetMetadata{Partition: 0, Offset: 1}
	return s.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{topic: {offset}}, topic)
}

func (s shopify) end(commit bool) error {
	if commit {
		return s.CommitTxn()
	}
	return s.AbortTxn()
}

func (s shopify) close() { _ = s.Close() }
