/// The rules of the consumers guide.
extension GuideRule {
    static let ofConsumers = [
        rule(
            .queued,
            "The topic keeps the messages",
            """
            A consumer does not take messages out of the topic. It only records which of them are \
            done, so several consumers can read the same topic.
            """
        ),
        rule(
            .delivered,
            "One worker at a time",
            """
            A worker asks for a message, and has it to itself until the ack wait ends. The message \
            is not done until the worker says so.
            """
        ),
        rule(
            .redelivered,
            "At least once",
            """
            The consumer repeats a message until it is acknowledged, or its attempts are used up. \
            A worker may have done the work already, so the work must be safe to repeat.
            """
        ),
        rule(
            .answered,
            "The worker reports the outcome",
            """
            An ack means done. A nak asks for another attempt, now or after a delay. Terminate \
            means that no attempt can succeed.
            """
        ),
        rule(
            .settled,
            "An acknowledgement ends the deliveries",
            """
            The consumer marks the message as done, and does not deliver it again. Workers should \
            acknowledge after the work, and never before it.
            """
        ),
        rule(
            .overdue,
            "Silence counts as failure",
            """
            The consumer cannot tell a slow worker from a dead one. When the ack wait ends, the \
            message goes to any worker that asks.
            """
        ),
        rule(
            .returned,
            "A nak returns the message",
            """
            The worker is free at once. The consumer delivers the message again, after the delay \
            that the worker asked for.
            """
        ),
        rule(
            .blocked,
            "One message per key at a time",
            """
            A message waits until all earlier messages with its key are finished. Messages with \
            other keys can overtake it.
            """
        ),
        rule(
            .givenUp,
            "Attempts are limited",
            """
            The consumer gives up on a message that was terminated, or whose last attempt has \
            failed. Otherwise that message would block its key for ever.
            """
        ),
        rule(
            .deadLettered,
            "Copy first, then move on",
            """
            A failed message is finished only when the dead-letter topic has stored its copy. \
            After a fix, an operator can send it back.
            """
        ),
        rule(
            .delayed,
            "A delayed message waits outside the topic",
            """
            It is replicated at once, in a queue of its own. It has no sequence yet, and holds \
            back no other message.
            """
        ),
        rule(
            .due,
            "Due means published",
            """
            A delayed message joins the end of the topic exactly once, and never early. Consumers \
            then treat it like any other message.
            """
        ),
        rule(
            .workerCrashed,
            "A worker can fail at any time",
            """
            The consumer does not watch its workers. A message that the worker had stays in flight \
            until its ack wait ends.
            """
        ),
        rule(
            .workerStarted,
            "Workers come and go",
            """
            A worker needs no registration and has no share of the keys. It connects to any node \
            and asks for a message.
            """
        ),
        rule(
            .resumed,
            "Progress is replicated",
            """
            The leader of the topic runs the consumer, and writes its progress to the replicated \
            log. A new leader continues from there.
            """
        ),
    ]
}
