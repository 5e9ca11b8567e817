// Uses a queue with the Go SDK 1.44 of AWS, which speaks the query encoding and verifies the MD5 of bodies.
// The argument is the endpoint, and the environment has the access key.
package main

import (
	"errors"
	"fmt"
	"log"
	"os"
	"reflect"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/sqs"
)

const body = "<a b=\"c\">é & 🎉\r\n</a>"

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func expect(found, wanted any) {
	if !reflect.DeepEqual(found, wanted) {
		log.Panicf("expected %v, found %v", wanted, found)
	}
}

func codeOf(_ any, err error) string {
	var failure awserr.Error
	if !errors.As(err, &failure) {
		log.Panicf("expected an error of SQS, found %v", err)
	}
	return failure.Code()
}

func receive(client *sqs.SQS, url *string, count int) (messages []*sqs.Message) {
	all := aws.StringSlice([]string{"All"})
	for len(messages) < count {
		batch := must(client.ReceiveMessage(&sqs.ReceiveMessageInput{
			QueueUrl: url, MaxNumberOfMessages: aws.Int64(10), WaitTimeSeconds: aws.Int64(20),
			AttributeNames: all, MessageAttributeNames: all,
		})).Messages
		expect(len(batch) > 0, true)
		messages = append(messages, batch...)
	}
	expect(len(messages), count)
	return messages
}

func oneMessage(client *sqs.SQS, url *string) {
	attributes := map[string]*sqs.MessageAttributeValue{
		"text": {DataType: aws.String("String"), StringValue: aws.String(body)},
		"raw":  {DataType: aws.String("Binary.png"), BinaryValue: []byte{0, 255}},
	}
	sent := must(client.SendMessage(&sqs.SendMessageInput{
		QueueUrl: url, MessageBody: aws.String(body), MessageAttributes: attributes, DelaySeconds: aws.Int64(1),
	}))
	first := receive(client, url, 1)[0]
	expect([]string{*first.MessageId, *first.Body}, []string{*sent.MessageId, body})
	expect(first.MessageAttributes, attributes)
	must(client.ChangeMessageVisibility(&sqs.ChangeMessageVisibilityInput{
		QueueUrl: url, ReceiptHandle: first.ReceiptHandle, VisibilityTimeout: aws.Int64(0),
	}))
	second := receive(client, url, 1)[0]
	expect(*second.Attributes["ApproximateReceiveCount"], "2")
	must(client.DeleteMessage(&sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: second.ReceiptHandle}))
}

func batches(client *sqs.SQS, url *string) {
	sends := &sqs.SendMessageBatchInput{QueueUrl: url}
	for number := 0; number < 10; number++ {
		id := aws.String(fmt.Sprint(number))
		sends.Entries = append(sends.Entries, &sqs.SendMessageBatchRequestEntry{Id: id, MessageBody: id})
	}
	expect(len(must(client.SendMessageBatch(sends)).Successful), 10)
	deletes := &sqs.DeleteMessageBatchInput{QueueUrl: url}
	for _, message := range receive(client, url, 10) {
		entry := &sqs.DeleteMessageBatchRequestEntry{Id: message.Body, ReceiptHandle: message.ReceiptHandle}
		deletes.Entries = append(deletes.Entries, entry)
	}
	expect(len(must(client.DeleteMessageBatch(deletes)).Successful), 10)
}

func main() {
	config := &aws.Config{Endpoint: &os.Args[1], Region: aws.String("eu-west-1"), MaxRetries: aws.Int(0)}
	client := sqs.New(must(session.NewSession(config)))
	name, tags := aws.String("go"), aws.StringMap(map[string]string{"team": "mail"})
	expect(codeOf(client.GetQueueUrl(&sqs.GetQueueUrlInput{QueueName: name})), sqs.ErrCodeQueueDoesNotExist)
	url := must(client.CreateQueue(&sqs.CreateQueueInput{
		QueueName: name, Tags: tags, Attributes: aws.StringMap(map[string]string{"VisibilityTimeout": "600"}),
	})).QueueUrl
	expect(must(client.ListQueues(&sqs.ListQueuesInput{})).QueueUrls, []*string{url})
	expect(must(client.ListQueueTags(&sqs.ListQueueTagsInput{QueueUrl: url})).Tags, tags)
	oneMessage(client, url)
	batches(client, url)
	attributes := must(client.GetQueueAttributes(&sqs.GetQueueAttributesInput{
		QueueUrl: url, AttributeNames: aws.StringSlice([]string{"All"}),
	})).Attributes
	expect(*attributes["QueueArn"], "arn:aws:sqs:eu-west-1:123456789012:go")
	bad := &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: aws.String("nonsense")}
	expect(codeOf(client.DeleteMessage(bad)), sqs.ErrCodeReceiptHandleIsInvalid)
}
