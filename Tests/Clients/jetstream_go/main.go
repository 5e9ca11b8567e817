// Uses JetStream through the Go client, with the arguments and the output of jetstream_py.py.
package main

import (
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// The time after which a request counts as lost.
	timeout = time.Second
	ackWait = 3 * time.Second
	// The time between two publishes.
	pace = 10 * time.Millisecond
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// succeeded reports an error that a failover can cause.
func succeeded(err error) bool {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		time.Sleep(pace)
	}
	return err == nil
}

func number(text string) int {
	value, err := strconv.Atoi(text)
	must(err)
	return value
}

func publish(stream nats.JetStreamContext, count int) {
	for next := 1; next <= count; {
		text := strconv.Itoa(next)
		ack, err := stream.Publish("s.a", []byte(text), nats.MsgId(text), nats.AckWait(timeout))
		if succeeded(err) {
			fmt.Println("stored", ack.Sequence, next)
			next++
			time.Sleep(pace)
		}
	}
}

// delivered reports a message, and returns its stream sequence.
func delivered(message *nats.Msg) uint64 {
	metadata, err := message.Metadata()
	must(err)
	if message.Subject != "s.a" || message.Header.Get(nats.MsgIdHdr) != string(message.Data) {
		panic(fmt.Sprint("unexpected message ", message.Subject, message.Header))
	}
	fmt.Println("delivered", metadata.Sequence.Stream, string(message.Data))
	return metadata.Sequence.Stream
}

func acknowledge(message *nats.Msg, restOfBatch int) {
	sequence := delivered(message)
	if succeeded(message.AckSync(nats.AckWait(timeout))) {
		pending, _, err := message.Sub.Pending()
		must(err)
		fmt.Println("confirmed", sequence, restOfBatch+pending)
	}
}

func next(subscription *nats.Subscription) *nats.Msg {
	message, err := subscription.NextMsg(time.Hour)
	must(err)
	return message
}

func main() {
	role, argument, urls := os.Args[1], os.Args[2], os.Args[3]
	connection, err := nats.Connect(urls, nats.DontRandomize(), nats.ReconnectWait(10*pace))
	must(err)
	defer connection.Close()
	stream, err := connection.JetStream()
	must(err)
	switch role {
	case "create":
		config := nats.StreamConfig{Name: "S", Subjects: []string{"s.>"}, Replicas: number(argument)}
		_, err := stream.AddStream(&config)
		must(err)
	case "publish":
		publish(stream, number(argument))
	case "pull":
		subscription, err := stream.PullSubscribe("s.>", argument, nats.AckWait(ackWait))
		must(err)
		for {
			batch, err := subscription.Fetch(10, nats.MaxWait(timeout))
			succeeded(err)
			for index, message := range batch {
				acknowledge(message, len(batch)-index-1)
			}
		}
	case "push":
		subscription, err := stream.SubscribeSync("s.>", nats.Durable(argument), nats.AckWait(ackWait))
		must(err)
		for {
			acknowledge(next(subscription), 0)
		}
	case "ordered":
		subscription, err := stream.SubscribeSync("s.>", nats.OrderedConsumer())
		must(err)
		for {
			delivered(next(subscription))
		}
	default:
		panic("no role " + role)
	}
}
