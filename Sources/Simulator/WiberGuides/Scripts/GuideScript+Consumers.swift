/// Acknowledgement, redelivery, order by key, dead letters, turns and delayed messages.
extension GuideScript {
    private typealias Consumer = ConsumerPicture

    func tellConsumers() throws(GuideError) {
        guard let workers = run.workers else { throw GuideError("The story has no workers.") }
        try tellAcknowledgement(workers)
        try tellRedelivery(workers)
        try tellDeadLetter(workers, after: tellKeys(workers))
        try tellTurns(workers)
        try tellDelay(workers)
    }

    private func tellAcknowledgement(_ workers: GuideWorkers) throws(GuideError) {
        try say(
            at: opening().event,
            "Workers share a consumer",
            """
            The topic \(Guide.topicName) stores messages, and two programs, called workers, are to \
            process them. Both ask the consumer \(Consumer.name) for work. The consumer is part of \
            the server. It hands out the messages, and remembers which of them are done.
            """
        ) { $0.consumer.idleCount == 2 && $0.consumer.messages.isEmpty }
        let first = try cause(.delivered) { try workers.publish("A", key: "ann") }
        try say(
            at: first,
            "Delivered is not done",
            """
            Order A is published, and \(first.workerName) receives it. A is now in flight: no \
            other worker gets it, but the consumer expects an answer within \(Consumer.ackWait) \
            seconds. That time is called the ack wait.
            """
        ) { $0.consumer.labels(.inFlight) == "A" && $0.consumer.idleCount == 1 }
        try say(
            at: answer(.ack, to: first, workers, until: .settled),
            "The worker acknowledges",
            """
            \(first.workerName) has finished the work, and sends an acknowledgement, or ack. A is \
            done for this consumer. It stays in the topic, where other consumers can read it.
            """
        ) { $0.consumer.labels(.done) == "A" && $0.consumer.idleCount == 2 }
    }

    private func tellRedelivery(_ workers: GuideWorkers) throws(GuideError) {
        let first = try cause(.delivered) { try workers.publish("B", key: "bob") }
        let victim = first.worker ?? 0
        let crash = try cause(.workerCrashed, pause: 300) { workers.crash(victim) }
        try say(
            at: crash,
            "A worker crashes",
            """
            \(first.workerName) receives B, and crashes before it can answer. For the consumer, B \
            is still in flight, and its ack wait keeps running.
            """
        ) { $0.consumer.labels(.inFlight) == "B" && !$0.consumer.workers[victim].isUp }
        let second = try wait(for: .redelivered, of: "B", after: crash)
        try say(
            at: second,
            "The message comes again",
            """
            The ack wait has ended, so \(second.workerName) receives B as attempt 2. No message is \
            lost with a worker. But \(first.workerName) may have shipped the order just before it \
            crashed, so a worker must expect duplicates.
            """
        ) {
            $0.consumer["B"]?.deliveries == 2 && second.worker != victim
                && second.time - first.time > Int64(Consumer.ackWait) * 950_000_000
        }
        try answer(.ack, to: second, workers, until: .settled)
        try cause(.workerStarted) { workers.restart(victim) }
    }

    /// Returns the delivery of D, which its worker still has.
    private func tellKeys(_ workers: GuideWorkers) throws(GuideError) -> GuideEvent {
        let first = try cause(.delivered, pause: 200) { try workers.publish("C", key: "ann") }
        let blocked = try cause(.blocked) { try workers.publish("D", key: "ann") }
        try say(
            at: blocked,
            "One message per key",
            """
            B is done, and both workers are running. This consumer uses the customer as its key, \
            to keep each customer's orders in sequence. C and D are both from ann, so D waits \
            while \(first.workerName) has C, although the other worker is idle.
            """
        ) {
            $0.consumer.labels(.done) == "AB" && $0.consumer.labels(.blocked) == "D"
                && $0.consumer.idleCount == 1
        }
        let other = try cause(.delivered) { try workers.publish("E", key: "bob") }
        try say(
            at: other,
            "Other keys go ahead",
            """
            E is from bob, so it overtakes D and goes to \(other.workerName). Different customers \
            are served in parallel, and each customer in order.
            """,
            rule: .of(.blocked)
        ) { $0.consumer.labels(.inFlight) == "CE" && $0.consumer.labels(.blocked) == "D" }
        try answer(.ack, to: other, workers, until: .settled)
        let next = try answer(.ack, to: first, workers, until: .delivered)
        try say(
            at: next,
            "An ack frees the key",
            """
            E and C are acknowledged. Only now does D go out, to \(next.workerName). A key does \
            not belong to a worker: its next message goes to any worker that asks.
            """,
            rule: .of(.blocked)
        ) { $0.consumer.labels(.done) == "ABCE" && $0.consumer.labels(.inFlight) == "D" }
        return next
    }

    private func tellDeadLetter(_ workers: GuideWorkers, after first: GuideEvent) throws(GuideError)
    {
        let delay: UInt64 = 500
        try cause(.blocked) { try workers.publish("F", key: "ann") }
        let returned = try answer(.nak(delay: delay), to: first, workers, until: .returned)
        try say(
            at: returned,
            "Try again later",
            """
            \(first.workerName) cannot process D. It returns D with a negative acknowledgement, or \
            nak, and asks for a delay of \(delay) ms. Meanwhile, D blocks F, the next order from \
            ann.
            """
        ) {
            $0.consumer.labels(.returned) == "D" && $0.consumer["D"]?.deadline != nil
                && $0.consumer.labels(.blocked) == "F"
        }
        let second = try wait(for: .redelivered, of: "D", after: returned)
        let last = try answer(.nak(delay: 0), to: second, workers, until: .redelivered)
        try say(
            at: last,
            "The last attempt",
            """
            The second attempt has failed too. This consumer allows \(Consumer.deliveriesMax) \
            deliveries of a message, so \(last.workerName) now has the last one.
            """,
            rule: .of(.givenUp)
        ) { $0.consumer["D"]?.deliveries == Consumer.deliveriesMax }
        let next = try answer(.nak(delay: 0), to: last, workers, until: .delivered)
        try say(
            at: next,
            "A dead letter",
            """
            D has failed again. The consumer has copied it to the topic \
            \(Consumer.deadLetterTopic), with the reason, for a person to look at. That frees the \
            key, and \(next.workerName) receives F.
            """,
            rule: .of(.deadLettered)
        ) {
            $0.consumer.labels(.dead) == "D" && $0.consumer.labels(.inFlight) == "F"
                && $0.consumer.deadLetters.map(\.reason) == ["max_deliver"]
        }
        try answer(.ack, to: next, workers, until: .settled)
    }

    private func tellTurns(_ workers: GuideWorkers) throws(GuideError) {
        let first = try cause(.delivered) { try workers.publish("G", key: "ann") }
        try cause(.blocked) { try workers.publish("H", key: "ann") }
        let other = try cause(.delivered) { try workers.publish("I", key: "bob") }
        try cause(.queued) { try workers.publish("J", key: "cy") }
        let next = try answer(.ack, to: first, workers, until: .delivered)
        try say(
            at: next,
            "Keys take turns",
            """
            Both workers were busy, while H from ann and J from cy waited. H is older, but ann has \
            just had her turn with G, so \(next.workerName) receives J. However many orders one \
            customer queues, another waits for only one of them.
            """,
            rule: .of(.blocked)
        ) { $0.consumer.labels(.inFlight) == "IJ" && $0.consumer.labels(.ready) == "H" }
        let last = try answer(.ack, to: other, workers, until: .delivered)
        try answer(.ack, to: next, workers, until: .settled)
        try answer(.ack, to: last, workers, until: .settled)
    }

    private func tellDelay(_ workers: GuideWorkers) throws(GuideError) {
        let delay: UInt64 = 1_500
        try cause(.delayed) { try workers.publish("K", key: "bob", delay: delay) }
        let later = try cause(.delivered) { try workers.publish("L", key: "bob") }
        try say(
            at: later,
            "A message for later",
            """
            A publisher can ask for a delay too. K was published with a delay of \(delay) ms, and \
            waits outside the topic. It does not block L, which was published after it with the \
            same key.
            """,
            rule: .of(.delayed)
        ) { $0.consumer.delayed.map(\.label) == ["K"] && $0.consumer.labels(.inFlight) == "L" }
        try answer(.ack, to: later, workers, until: .settled)
        let due = try wait(for: .delivered, of: "K", after: later)
        try say(
            at: due,
            "Its time has come",
            """
            K is due. It joins the end of the topic with the sequence \
            \(due.picture.consumer.messages.count), and \(due.workerName) receives it like any \
            other message.
            """,
            rule: .of(.due)
        ) {
            $0.consumer.delayed.isEmpty
                && $0.consumer["K"]?.sequence == UInt64($0.consumer.messages.count)
        }
        let host = due.picture.consumer.host ?? 0
        let resumed = try cause(.resumed) { run.stop([host], cuttingPower: false) }
        try say(
            at: resumed,
            "The consumer survives its node",
            """
            The node \(name(host)), which ran the consumer, has crashed. \(resumed.node) takes \
            over, and knows which messages are finished, and that K is still in flight.
            """
        ) {
            $0.nodes(.down) == [host]
                && $0.consumer.messages.map(\.state) == due.picture.consumer.messages.map(\.state)
        }
    }

    /// Lets the worker of a delivery answer, and returns the next event of a kind.
    @discardableResult
    private func answer(
        _ answer: GuideWorkers.Answer,
        to delivery: GuideEvent,
        _ workers: GuideWorkers,
        until kind: GuideEvent.Kind
    ) throws(GuideError) -> GuideEvent {
        try cause(kind) { try workers.answer(answer, by: delivery.worker ?? 0) }
    }
}
