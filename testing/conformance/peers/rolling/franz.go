// franz-go as its users have it, while the nodes of a cluster are restarted: BOOTSTRAP TOPIC PARTITIONS PACE_MS.
// What the programs of this folder do and print stands in testing/faults/src/rolling/client.rs.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const members = 2

var (
	lock sync.Mutex
	last atomic.Int64
)

func say(what string, fields ...any) {
	lock.Lock()
	defer lock.Unlock()
	line := fmt.Sprintf("%s\t%d", what, time.Now().UnixMilli())
	for _, field := range fields {
		line += "\t" + strings.Join(strings.Fields(fmt.Sprint(field)), " ")
	}
	fmt.Println(line)
}

func client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(os.Args[1], ",")...))...)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	return client
}

func produce(stopping context.Context, topic string, partitions int, pace time.Duration) {
	producer := client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	ticks := time.NewTicker(pace)
	for number := 0; stopping.Err() == nil; number++ {
		for partition := 0; partition < partitions; partition++ {
			value := fmt.Sprintf("%d.%d", os.Getpid(), number)
			record := &kgo.Record{Topic: topic, Partition: int32(partition), Value: []byte(value)}
			sent := time.Now()
			producer.Produce(context.Background(), record, func(told *kgo.Record, err error) {
				if err != nil {
					say("failed", told.Partition, value, err)
				} else {
					say("acked", told.Partition, told.Offset, value, time.Since(sent).Microseconds())
				}
			})
		}
		<-ticks.C
	}
	if err := producer.Flush(context.Background()); err != nil {
		say("error", err)
	}
	producer.Close()
}

func consume(drained context.Context, member int, topic string) {
	assigned := func(_ context.Context, _ *kgo.Client, places map[string][]int32) {
		for _, partition := range places[topic] {
			say("assigned", member, partition)
		}
	}
	consumer := client(kgo.ConsumeTopics(topic), kgo.ConsumerGroup(topic), kgo.OnPartitionsAssigned(assigned),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for drained.Err() == nil {
		fetches := consumer.PollFetches(drained)
		fetches.EachError(func(topic string, partition int32, err error) {
			if drained.Err() == nil {
				say("error", topic, partition, err)
			}
		})
		fetches.EachRecord(func(record *kgo.Record) {
			last.Store(time.Now().UnixNano())
			say("polled", member, record.Partition, record.Offset, string(record.Value))
		})
	}
	consumer.Close()
}

func main() {
	partitions, _ := strconv.Atoi(os.Args[3])
	pace, _ := strconv.Atoi(os.Args[4])
	stopping, stop := context.WithCancel(context.Background())
	drained, end := context.WithCancel(context.Background())
	var producer, readers sync.WaitGroup
	producer.Go(func() { produce(stopping, os.Args[2], partitions, time.Duration(pace)*time.Millisecond) })
	for member := range members {
		readers.Go(func() { consume(drained, member, os.Args[2]) })
	}
	io.Copy(io.Discard, os.Stdin)
	stop()
	producer.Wait()
	last.Store(time.Now().UnixNano())
	for time.Now().UnixNano() < last.Load()+int64(3*time.Second) {
		time.Sleep(100 * time.Millisecond)
	}
	end()
	readers.Wait()
}
