// The applications of ../applications.py with franz-go. Arguments and output are the same.
package main

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func report(step string, err error) {
	var code *kerr.Error
	if errors.As(err, &code) {
		fmt.Println("error", step, code.Message)
	} else {
		fmt.Printf("error %s %T\n", step, err)
	}
}

func send(client *kgo.Client, clock, topic string, number, size int) {
	ahead := time.Duration(binary.LittleEndian.Uint64(must(os.ReadFile(clock)))) * time.Second
	key, value := fmt.Sprintf("%d-%d", os.Getpid(), number), make([]byte, size)
	must(rand.Read(value))
	record := &kgo.Record{Topic: topic, Key: []byte(key), Value: value, Timestamp: time.Now().Add(ahead)}
	client.Produce(context.Background(), record, func(_ *kgo.Record, err error) {
		if err != nil {
			report("write", err)
		} else {
			fmt.Println("written", key)
		}
	})
}

func serve(producer *kgo.Client, brokers kgo.Opt, clock, topic string) {
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	consumer := must(kgo.NewClient(brokers, kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) {
			fmt.Println("assigned")
		})))
	defer consumer.Close()
	for number := 0; running.Err() == nil; number++ {
		send(producer, clock, topic, number, 100)
		time.Sleep(200 * time.Millisecond)
		fetches := consumer.PollFetches(nil)
		fetches.EachError(func(_ string, _ int32, err error) { report("read", err) })
		fetches.EachRecord(func(r *kgo.Record) { fmt.Println("read", string(r.Key), r.Offset) })
	}
	if err := consumer.CommitUncommittedOffsets(context.Background()); err != nil {
		report("commit", err)
	}
}

func main() {
	brokers, clock, topic := kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), os.Args[2], os.Args[3]
	producer := must(kgo.NewClient(brokers))
	defer producer.Close()
	if len(os.Args) == 4 {
		serve(producer, brokers, clock, topic)
	} else {
		for number := range must(strconv.Atoi(os.Args[4])) {
			send(producer, clock, topic, number, must(strconv.Atoi(os.Args[5])))
		}
	}
	if err := producer.Flush(context.Background()); err != nil {
		report("write", err)
	}
}
