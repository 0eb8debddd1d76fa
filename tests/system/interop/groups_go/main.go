// A member of a group, with franz-go: bootstrap topic group kind. The kind is "consumer" (KIP-848) or
// "share" (KIP-932). Until its standard input ends, it prints the partition and offset of each record
// that it has read, and again when that is committed or accepted.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// commit tries again if franz-go has given up connecting to a killed broker.
func commit(ctx context.Context, client *kgo.Client, records []*kgo.Record) error {
	for {
		err := client.CommitRecords(ctx, records...)
		var unreachable *net.OpError
		if !errors.As(err, &unreachable) || ctx.Err() != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func main() {
	bootstrap, topic, group, kind := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.ConsumeTopics(topic),
	}
	if kind == "share" {
		options = append(options, kgo.ShareGroup(group))
	} else {
		options = append(options, kgo.ConsumerGroup(group), kgo.ServerSideBalancer(),
			kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	for ctx.Err() == nil {
		records := client.PollRecords(ctx, 100).Records()
		for _, record := range records {
			fmt.Println("read", record.Partition, record.Offset)
		}
		if len(records) == 0 {
			continue
		}
		if kind == "share" {
			client.MarkAcks(kgo.AckAccept, records...)
			err = client.FlushAcks(ctx)
		} else {
			err = commit(ctx, client, records)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			continue
		}
		for _, record := range records {
			fmt.Println("done", record.Partition, record.Offset)
		}
	}
	client.Close()
}
