// franz-go as a rival of our client. bench/README.md has the command line and the rounds, which are the same for every client.
package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// So many records in a row go to one partition.
const run = 1000

var (
	work, bootstrap, topic                                          = os.Args[1], os.Args[2], os.Args[3]
	partitions, size, lingerMs, batchBytes, bufferBytes, fetchBytes = argument(4), argument(5), argument(6), argument(7), argument(8), argument(9)

	ctx   = context.Background()
	epoch = time.Now()
	// A record is the client's until its promise is called, and is then used again.
	spare     = sync.Pool{New: func() any { return kgo.SliceRecord(bytes.Repeat([]byte{'x'}, size)) }}
	delivered atomic.Int64
)

func main() {
	// The collector runs a ninth as often as it would: memory is not what is measured.
	debug.SetGCPercent(900)
	var round func(records, rate int)
	switch work {
	case "produce":
		client := producer()
		round = func(records, _ int) { produce(client, records) }
	case "consume":
		round = func(records, _ int) { consume(records) }
	case "latency":
		client, arrivals := producer(), make(chan time.Duration, 1<<20)
		go listen(arrivals)
		round = func(records, rate int) { latency(client, arrivals, records, rate) }
	}
	for {
		var records, rate int
		if _, err := fmt.Scanln(&records, &rate); err != nil {
			return
		}
		round(records, rate)
	}
}

func producer() *kgo.Client {
	return open(kgo.DefaultProduceTopic(topic), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(time.Duration(lingerMs)*time.Millisecond),
		kgo.ProducerBatchMaxBytes(int32(batchBytes)), kgo.MaxBufferedRecords(bufferBytes/size))
}

func consumer() *kgo.Client {
	offsets := map[int32]kgo.Offset{}
	for partition := range int32(partitions) {
		offsets[partition] = kgo.NewOffset().AtStart()
	}
	return open(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: offsets}),
		kgo.FetchMaxPartitionBytes(int32(fetchBytes)), kgo.FetchMaxWait(500*time.Millisecond), kgo.WithPools(&pools{}))
}

// What the consumer decodes into, used again.
type pools struct{ decoded, records sync.Pool }

func (p *pools) GetKRecords(n int) []kmsg.Record { return take[kmsg.Record](&p.decoded, n) }
func (p *pools) PutKRecords(all []kmsg.Record)   { p.decoded.Put(all) }
func (p *pools) GetRecords(n int) []kgo.Record   { return take[kgo.Record](&p.records, n) }
func (p *pools) PutRecords(all []kgo.Record)     { p.records.Put(all) }

func take[T any](pool *sync.Pool, n int) []T {
	if all, ok := pool.Get().([]T); ok && cap(all) >= n {
		return all[:n]
	}
	return make([]T, n)
}

func open(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(bootstrap), kgo.DisableClientMetrics())...)
	check(err)
	return client
}

func send(client *kgo.Client, partition int, number uint64) {
	record := spare.Get().(*kgo.Record)
	record.Partition, record.Timestamp = int32(partition), time.Time{}
	binary.LittleEndian.PutUint64(record.Value, number)
	client.Produce(ctx, record, promise)
}

func promise(record *kgo.Record, err error) {
	check(err)
	delivered.Add(1)
	spare.Put(record)
}

func produce(client *kgo.Client, records int) {
	begin := time.Now()
	for number := range records {
		send(client, number/run%partitions, uint64(number))
	}
	check(client.Flush(ctx))
	fmt.Printf("{\"records\": %d, \"seconds\": %f}\n", delivered.Swap(0), time.Since(begin).Seconds())
}

func poll(client *kgo.Client) kgo.Fetches {
	fetches := client.PollFetches(ctx)
	check(fetches.Err())
	return fetches
}

func consume(wanted int) {
	client := consumer()
	var begin time.Time
	records, sum := 0, uint64(0)
	for records < wanted {
		fetches := poll(client)
		if records == 0 {
			begin = time.Now()
		}
		fetches.EachPartition(func(partition kgo.FetchTopicPartition) {
			records += len(partition.Records)
			for _, record := range partition.Records {
				sum += binary.LittleEndian.Uint64(record.Value) + uint64(record.Value[len(record.Value)-1])
				record.Recycle()
			}
		})
	}
	seconds := time.Since(begin).Seconds()
	client.Close()
	fmt.Printf("{\"records\": %d, \"seconds\": %f, \"sum\": %d}\n", records, seconds, sum)
}

func listen(arrivals chan<- time.Duration) {
	for client := consumer(); ; {
		poll(client).EachRecord(func(record *kgo.Record) {
			arrivals <- time.Since(epoch) - time.Duration(binary.LittleEndian.Uint64(record.Value))
			record.Recycle()
		})
	}
}

func latency(client *kgo.Client, arrivals <-chan time.Duration, records, rate int) {
	begin := time.Now()
	for number := range records {
		time.Sleep(time.Duration(number)*time.Second/time.Duration(rate) - time.Since(begin))
		send(client, 0, uint64(time.Since(epoch)))
	}
	check(client.Flush(ctx))
	ms := make([]float64, records)
	for at := range ms {
		ms[at] = (<-arrivals).Seconds() * 1e3
	}
	slices.Sort(ms)
	at := func(percent int) float64 { return ms[(records*percent+99)/100-1] }
	fmt.Printf("{\"records\": %d, \"p50\": %f, \"p99\": %f}\n", delivered.Swap(0), at(50), at(99))
}

func argument(at int) int {
	number, err := strconv.Atoi(os.Args[at])
	check(err)
	return number
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "load:", err)
		os.Exit(1)
	}
}
