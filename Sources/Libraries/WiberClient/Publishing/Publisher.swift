/// Stores many messages quickly, by sending them without waiting for each acknowledgement.
///
/// Get one from ``JetStream/withPublisher(window:_:)``. At most 8 MiB are in flight.
///
/// After a failure, the publisher holds back new messages, and sends the unacknowledged ones again
/// in their order and with the same IDs. No message is stored twice, but a repeated one can follow
/// a later one that got through. A message without ``PublishOptions/retries`` is never repeated.
///
/// Once a message has failed for good, the publisher takes no more.
public final class Publisher: Sendable {
    /// The most queued replies that are handled between two checks of the oldest message's deadline.
    private static let repliesPerCheck: Int = 256

    private let jetStream: JetStream
    private let inbox: Interest
    /// The start of every reply subject, which the message's number follows.
    private let replyPrefix: String
    private let window: Monitor<PublishWindow>

    private var connection: Connection { jetStream.client.connection }

    init(_ jetStream: JetStream, window size: Int) throws {
        self.jetStream = jetStream
        replyPrefix = jetStream.client.makeInbox() + "."
        window = Monitor(PublishWindow(size: size), timers: jetStream.client.connection.eventLoop)
        inbox = try Interest(replyPrefix + "*", of: jetStream.client) { [window] subject in
            window.access { $0.hasMessage(on: subject) }
        }
    }

    /// Sends a message, and waits only while the window is full.
    ///
    /// - Throws: A ``WiberError`` that is about this message, which was not sent. If an earlier
    ///   message has failed, the error has its code, and has its error as the cause.
    @discardableResult
    public func publish(
        _ subject: String,
        _ payload: Payload = Payload(),
        headers: Headers = Headers(),
        options: PublishOptions = PublishOptions()
    ) async throws -> PendingReceipt {
        let publication = try Publication(
            subject,
            payload,
            headers,
            options,
            from: jetStream.client
        )
        let receipt = PendingReceipt(outcome: Monitor(nil, timers: connection.eventLoop))
        while true {
            let epoch = try await connection.waitUntilWritable(until: .now + jetStream.timeout)
            // This wait ends because every message in the window has a deadline.
            let isSent = try await window.wait(until: nil) { window -> Bool? in
                if let failure = window.failure { throw Self.refusal(after: failure) }
                if window.isEmpty { window.epoch = epoch }
                // Another task has already sent on a later connection.
                if window.epoch > epoch { return false }
                guard window.hasSpace, window.epoch == epoch else { return nil }
                let replyTo = replyPrefix + String(window.nextNumber)
                guard try connection.send(publication.message, replyTo: replyTo, during: epoch)
                else { return false }
                window.append(.init(publication: publication, receipt: receipt, sentAt: .now))
                return true
            }
            if isSent == true { return receipt }
        }
    }

    /// Waits until every message has its outcome.
    ///
    /// - Throws: The error of the first message that has failed.
    public func flush() async throws {
        do {
            _ = try await window.wait(until: nil) { $0.isEmpty ? true : nil }
        } catch {
            throw WiberError.taskCancelled.afterSending
        }
        if let failure = window.access({ $0.failure }) { throw failure }
    }

    private static func refusal(after failure: WiberError) -> WiberError {
        var error = failure
        error.message = "The publisher has stopped after an earlier message failed. \(failure)"
        (error.mayBeStored, error.cause) = (false, failure)
        return error
    }

    /// Processes the acknowledgements until the task is cancelled or the client is closed.
    func run() async {
        do {
            while true {
                let oldest = window.access { $0.oldest?.entry.sentAt }
                let deadline = (oldest ?? .now) + JetStream.firstResendDelay
                if let item = try await inbox.mailbox.next(until: deadline) { handle(item) }
                for _ in 0..<Self.repliesPerCheck {
                    guard let item = try inbox.mailbox.poll() else { break }
                    handle(item)
                }
                let needsRecovery = window.access { window in
                    // A steady flow of other replies must not hide an overdue message.
                    if let sentAt = window.oldest?.entry.sentAt,
                        .now >= sentAt + JetStream.firstResendDelay
                    {
                        window.isRecovering = true
                    }
                    return window.isRecovering
                }
                if needsRecovery { try await recover() }
            }
        } catch {
            window.update { $0.close(because: error as? WiberError ?? .taskCancelled) }
            inbox.cancel()
        }
    }

    private func handle(_ item: Mailbox.Item) {
        guard case .message(let reply) = item else {
            return window.access { $0.isRecovering = true }
        }
        guard let number = Int(Substring(reply.subject.utf8.dropFirst(replyPrefix.utf8.count))),
            let entry = window.access({ $0[number] })
        else { return }
        do {
            guard reply.status != 503 else { throw WiberError(.noResponders, "") }
            guard let receipt = try entry.publication.receipt(in: reply) else { return }
            window.update { $0.finish(number, with: .success(receipt)) }
        } catch {
            let error = error as? WiberError ?? .taskCancelled
            let isFinal =
                !error.isTemporary || !entry.publication.isRepeatable && error.code != .noResponders
            window.update { window in
                if isFinal { return window.finish(number, with: .failure(error)) }
                if !error.mayBeStored { window.markRefused(number) }
                window.isRecovering = true
            }
        }
    }

    /// Finishes the messages in the window one at a time, oldest first.
    private func recover() async throws {
        while true {
            // The limit keeps a flood of replies from delaying the deadlines.
            let end = ContinuousClock.now + .milliseconds(100)
            while .now < end, let item = try inbox.mailbox.poll() { handle(item) }
            let oldest = window.update { window in
                window.isRecovering = !window.isEmpty
                return window.oldest
            }
            guard let (number, entry) = oldest else { return }
            do {
                guard let receipt = try await settle(entry) else { continue }
                window.update { $0.finish(number, with: .success(receipt)) }
            } catch let error as WiberError {
                let error = entry.mayBeStored ? error.afterSending : error
                window.update { $0.finish(number, with: .failure(error)) }
            }
        }
    }

    /// Sends a message again; if that is not allowed, it waits for one more reply instead.
    private func settle(_ entry: PublishWindow.Entry) async throws -> PublishReceipt? {
        let deadline = entry.sentAt + jetStream.timeout
        let subject = entry.publication.message.subject
        guard .now < deadline else {
            throw WiberError(.timeout, "No topic acknowledged the message on '\(subject)' in time.")
        }
        if entry.publication.isRepeatable {
            return try await jetStream.store(entry.publication, until: deadline)
        }
        guard entry.mayBeStored else { throw await jetStream.uncaptured(subject, until: deadline) }
        guard window.access({ $0.epoch }) == connection.epoch else {
            throw WiberError(.disconnected, "The connection ended before the acknowledgement.")
        }
        if let item = try await inbox.mailbox.next(until: deadline) { handle(item) }
        return nil
    }
}
