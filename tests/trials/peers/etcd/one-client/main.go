// Command one-client sends puts and then linearizable gets, one at a time, through etcd's own client library.
// It prints their rates per second as JSON.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const keys, valueBytes = 1000, 256

func rate(count int, call func(key string) error) float64 {
	began := time.Now()
	for number := range count {
		if err := call(fmt.Sprintf("/bench/%04d", number%keys)); err != nil {
			log.Fatal(err)
		}
	}
	return float64(count) / time.Since(began).Seconds()
}

func main() {
	endpoints := flag.String("endpoints", "http://127.0.0.1:2379", "URLs of the members, with commas between them")
	count := flag.Int("count", 5000, "number of puts, and of gets")
	only := flag.String("only", "", "sends only the puts or only the gets, without a warm-up")
	flag.Parse()
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(*endpoints, ",")})
	if err != nil {
		log.Fatal(err)
	}
	ctx, value := context.Background(), strings.Repeat("x", valueBytes)
	put := func(key string) error { _, err := client.Put(ctx, key, value); return err }
	get := func(key string) error { _, err := client.Get(ctx, key); return err }
	if *only != "" {
		call := map[string]func(string) error{"puts": put, "gets": get}[*only]
		if call == nil {
			log.Fatalf("-only takes puts or gets, not %q", *only)
		}
		fmt.Printf("{%q: %.1f}\n", *only, rate(*count, call))
		return
	}
	rate(*count/10+1, put) // Opens the connections.
	fmt.Printf("{\"puts\": %.1f, \"gets\": %.1f}\n", rate(*count, put), rate(*count, get))
}
