import WiberBase
import WiberJSON
import WiberJetStream
import WiberMQTT
import WiberShardContext
import WiberSubject

/// Creates and deletes the consumers that collect the messages of sessions.
///
/// A session has at most one consumer of its own. The members of a shared subscription have one
/// consumer together, and an entry in the topic for sessions lists them.
struct SessionConsumers {
    /// The start of the ack subjects of all shared subscriptions.
    static let sharedAckPrefix = Array(
        Endpoint.acknowledge.subject(MQTTTopic.messages.name, "share_").utf8
    )

    /// The entry of a shared subscription: a generation and then the members, 64 bits each.
    ///
    /// An entry without members means that the consumer of its generation must be deleted.
    private struct Share {
        var generation: UInt64
        var members: [UInt64] = []

        var consumer: String { "share_\(String(generation, radix: 16))" }

        var encoded: [UInt8] { ([generation] + members).reduce(into: []) { $0.appendInteger($1) } }

        static func decode(_ payload: [UInt8]) -> Share? {
            payload.withUnsafeBytes { bytes in
                var (reader, numbers) = (ByteReader(bytes), [UInt64]())
                while let number = try? reader.integer(UInt64.self) { numbers.append(number) }
                return numbers.first.map {
                    Share(generation: $0, members: Array(numbers.dropFirst()))
                }
            }
        }
    }

    private let writer: FencedWriter
    private var store: MQTTStore { writer.store }

    init(_ writer: FencedWriter) { self.writer = writer }

    static func name(ofSession id: UInt64) -> String { "session_\(String(id, radix: 16))" }

    // MARK: A session's own consumer

    /// Creates the consumer of a session, or gives it the filters of the current subscriptions.
    func configureOwn(
        of record: SessionRecord,
        for subscriptions: [Subscription],
        _ completion: @escaping (MQTTError?) -> Void
    ) {
        let all = subscriptions.flatMap(\.filter.subjects)
        store.context.shard.work.charge(steps: all.reduce(0) { $0 + $1.count })
        // A consumer refuses a filter that another one covers.
        guard var patterns = PatternCover.essential(all) else {
            return completion(
                MQTTError(.quotaExceeded, "Too many wildcards of the filters overlap.")
            )
        }
        // A consumer without a filter would collect everything, and no client may use this subject.
        if patterns.isEmpty { patterns = [Array("$MQTT".utf8)] }
        create(
            Self.name(ofSession: record.id),
            patterns,
            describing: record.clientID,
            isShared: false,
            completion
        )
    }

    /// Tells the leader that nobody reads the consumer, so that its messages count as queued.
    ///
    /// Otherwise the leader would notice that only when the pull request or a delivery times out.
    func stopReadingOwn(of session: UInt64) {
        let endpoint = Endpoint.consumerInfo.path(
            MQTTTopic.messages.name,
            Self.name(ofSession: session)
        )
        writer.call(endpoint, of: .messages, until: store.context.shard.now) { _ in }
    }

    /// Creates all consumers of a session again, or gives them the filters that they may have lost.
    func repair(_ record: SessionRecord, _ completion: @escaping (MQTTError?) -> Void) {
        func join(_ shares: ArraySlice<Subscription>, after error: MQTTError?) {
            guard error == nil, let share = shares.first else { return completion(error) }
            self.join(share, as: record.id) { join(shares.dropFirst(), after: $0.failure) }
        }
        let shares = record.subscriptions.shares[...]
        guard record.hasConsumer else { return join(shares, after: nil) }
        configureOwn(of: record, for: record.subscriptions.ofOwnConsumer) {
            join(shares, after: $0)
        }
    }

    func deleteOwn(of session: UInt64, _ completion: @escaping (MQTTError?) -> Void) {
        delete(Self.name(ofSession: session), completion)
    }

    private func create(
        _ name: String,
        _ patterns: [[UInt8]],
        describing text: [UInt8],
        isShared: Bool,
        _ completion: @escaping (MQTTError?) -> Void
    ) {
        var json = JSONWriter()
        json.object { json in
            json.field("stream_name", MQTTTopic.messages.name)
            json.object("config") { json in
                json.field("durable_name", name)
                json.field("description", ByteString(bytes: text.prefix(256)))
                json.array("filter_subjects", patterns) {
                    $0.string(ByteString(bytes: MQTTTopic.messages.prefix + $1))
                }
                json.field("deliver_policy", "new")
                json.field("ack_policy", "explicit")
                json.field("ack_wait", store.context.settings.ackWait.nanoseconds)
                // Each session limits the messages that it takes.
                json.field("max_ack_pending", signed: -1)
                if isShared { json.field("max_waiting", UInt64(1 << 16)) }
            }
        }
        writer.call(
            Endpoint.consumerCreate.path(MQTTTopic.messages.name, name),
            of: .messages,
            json.bytes,
            until: store.deadline
        ) { completion($0.failure) }
    }

    private func delete(_ name: String, _ completion: @escaping (MQTTError?) -> Void) {
        guard store.slot(of: .messages) != nil else { return completion(nil) }
        let endpoint = Endpoint.consumerDelete.path(MQTTTopic.messages.name, name)
        writer.call(
            endpoint,
            of: .messages,
            tolerating: APIFailure.consumerNotFound,
            until: store.deadline
        ) {
            completion($0.failure)
        }
    }

    // MARK: Shared subscriptions

    /// Makes a session a member of a shared subscription, and returns the name of the consumer.
    func join(
        _ subscription: Subscription,
        as member: UInt64,
        _ completion: @escaping MQTTStore.Completion<String>
    ) {
        let deadline = store.deadline
        // An earlier lease may still be leaving.
        writer.fence(.sessions, until: deadline) { result in
            if let error = result.failure { return completion(.failure(error)) }
            join(subscription, as: member, until: deadline, completion)
        }
    }

    /// Removes a member, and with the last one the consumer and its messages.
    func leave(
        _ subscription: Subscription,
        as member: UInt64,
        _ completion: @escaping (MQTTError?) -> Void
    ) {
        let deadline = store.deadline
        // An earlier lease may still be joining, or creating the consumer.
        writer.fence(.sessions, until: deadline) { result in
            if let error = result.failure { return completion(error) }
            let next = { leave(subscription, as: member, until: deadline, completion) }
            guard store.slot(of: .messages) != nil else { return next() }
            writer.fence(.messages, until: deadline) { $0.failure.map(completion) ?? next() }
        }
    }

    private func join(
        _ subscription: Subscription,
        as member: UInt64,
        until deadline: Instant,
        _ completion: @escaping MQTTStore.Completion<String>
    ) {
        let fail = { completion(.failure($0)) }
        let again = { self.join(subscription, as: member, until: deadline, completion) }
        read(subscription, until: deadline, else: fail) { [self] found, sequence in
            if let found, found.members.isEmpty {
                return dissolve(found, subscription, sequence, until: deadline, again, else: fail)
            }
            var share = found ?? Share(generation: store.context.shard.random.next())
            guard share.members.contains(member) else {
                share.members.append(member)
                return write(
                    share.encoded,
                    subscription,
                    sequence,
                    until: deadline,
                    again,
                    else: fail
                )
            }
            create(
                share.consumer,
                subscription.filter.subjects,
                describing: subscription.request.filter,
                isShared: true
            ) {
                completion($0.map { .failure($0) } ?? .success(share.consumer))
            }
        }
    }

    private func leave(
        _ subscription: Subscription,
        as member: UInt64,
        until deadline: Instant,
        _ completion: @escaping (MQTTError?) -> Void
    ) {
        let again = { self.leave(subscription, as: member, until: deadline, completion) }
        read(subscription, until: deadline, else: completion) { [self] found, sequence in
            guard var share = found else { return completion(nil) }
            if share.members.isEmpty {
                return dissolve(
                    share,
                    subscription,
                    sequence,
                    until: deadline,
                    again,
                    else: completion
                )
            }
            guard share.members.contains(member) else { return completion(nil) }
            share.members.removeAll { $0 == member }
            write(share.encoded, subscription, sequence, until: deadline, again, else: completion)
        }
    }

    private func dissolve(
        _ share: Share,
        _ subscription: Subscription,
        _ sequence: UInt64,
        until deadline: Instant,
        _ next: @escaping () -> Void,
        else fail: @escaping (MQTTError) -> Void
    ) {
        delete(share.consumer) { [self] error in
            if let error {
                fail(error)
            } else {
                write([], subscription, sequence, until: deadline, next, else: fail)
            }
        }
    }

    private func subject(of subscription: Subscription) -> [UInt8] {
        MQTTTopic.sessions.prefix + "share.\(subscription.share ?? .zero)".utf8
    }

    private func read(
        _ subscription: Subscription,
        until deadline: Instant,
        else fail: @escaping (MQTTError) -> Void,
        _ body: @escaping (Share?, _ sequence: UInt64) -> Void
    ) {
        store.get(subject(of: subscription), until: deadline) { result in
            switch result {
            case .success(let entry): body(Share.decode(entry.payload), entry.sequence)
            case .failure(let error): fail(error)
            }
        }
    }

    /// Tries to replace the entry, which `next` must read again because the write may have failed.
    private func write(
        _ payload: [UInt8],
        _ subscription: Subscription,
        _ sequence: UInt64,
        until deadline: Instant,
        _ next: @escaping () -> Void,
        else fail: @escaping (MQTTError) -> Void
    ) {
        let entry = MQTTStore.entry(subject(of: subscription), payload, expecting: sequence)
        writer.write(to: store.group(of: .sessions), until: deadline) { _ in
            [entry]
        } _: { result in
            switch result {
            case .success: next()
            case .failure(.permanent(let error)), .failure(.abandoned(let error)): fail(error)
            case .failure: store.retry(until: deadline, next, else: fail)
            }
        }
    }
}

extension Result {
    var failure: Failure? { if case .failure(let error) = self { error } else { nil } }
}
