# Uses a queue with the Ruby SDK 1.67 of AWS, which posts to the queue's URL and verifies the MD5 of bodies.
# The argument is the endpoint, and the environment has the access key.
require "aws-sdk-v1"

def expect(found, wanted)
  raise "expected #{wanted.inspect}, found #{found.inspect}" unless found == wanted
end

endpoint = URI(ARGV.fetch(0))
sqs = AWS::SQS.new(sqs_endpoint: endpoint.host, sqs_port: endpoint.port, use_ssl: false, max_retries: 0)
begin
  sqs.queues.named("ruby")
  raise "the queue exists before its creation"
rescue AWS::SQS::Errors::NonExistentQueue
  queue = sqs.queues.create("ruby", visibility_timeout: 600)
end
expect(sqs.queues.map(&:url), [queue.url])
queue.wait_time_seconds = 20
expect([queue.visibility_timeout, queue.wait_time_seconds], [600, 20])

body = "<a b=\"c\">é & 🎉\r\n</a>"
sent = queue.send_message(body, delay_seconds: 1)
first = queue.receive_message
expect([first.id, first.body], [sent.id, body])
first.visibility_timeout = 0
second = queue.receive_message(attributes: [:all])
expect([second.approximate_receive_count, second.sender_id], [2, "shop"])
second.delete

bodies = ("0".."9").to_a
queue.batch_send(bodies)
expect(queue.approximate_number_of_messages, 10)
messages = queue.receive_messages(limit: 10)
expect(messages.map(&:body).sort, bodies)
queue.batch_change_visibility(900, messages)
queue.batch_delete(messages)
