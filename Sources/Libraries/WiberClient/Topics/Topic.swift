#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// A named, ordered log of messages, which NATS calls a stream.
///
/// This is only a handle, so each operation can fail with ``WiberError/Code/topicNotFound``. To add
/// messages, call ``JetStream/publish(_:_:headers:options:)`` with a subject that the topic
/// captures.
public struct Topic: Sendable {
    /// The topic's name.
    public let name: String
    /// The handle through which the topic is reached.
    public let jetStream: JetStream

    // MARK: Managing

    /// Returns the settings and the state.
    public func info() async throws -> Info {
        Info(try await jetStream.call("STREAM.INFO.\(name)", .null, .read))
    }

    /// Returns the settings from which an edit must start.
    ///
    /// A leader that lags in the metadata answers ``info()`` with old limits, and storing those
    /// again could delete messages.
    private func currentInfo() async throws -> Info {
        guard jetStream.client.server.isWiber else { return try await info() }
        do {
            let query: JSON = ["wiber_current": true]
            return Info(try await jetStream.call("STREAM.INFO.\(name)", query, .read))
        } catch let error as WiberError where error.serverCode == 10_025 {
            // A nats-server in another domain can refuse the unknown field as invalid JSON.
            return try await info()
        }
    }

    /// Reads the settings, lets `change` edit them, and stores the result.
    ///
    /// Settings that this library does not know are kept. If another edit comes between, Wiber
    /// refuses the update, and `change` runs again on the new settings. On another server, the later
    /// of two updates wins.
    ///
    /// - Throws: ``WiberError/Code/refused`` if a setting cannot change, or
    ///   ``WiberError/Code/conflict`` if other edits keep coming between.
    @discardableResult
    public func update(_ change: (inout Configuration) throws -> Void) async throws -> Info {
        try await jetStream.editing {
            let old = try await currentInfo()
            var configuration = old.configuration
            try change(&configuration)
            var query = configuration.fields
            query["wiber_if_settings"] = old.fields["wiber_settings"]
            return Info(try await jetStream.call("STREAM.UPDATE.\(name)", query, .repeatableWrite))
        }
    }

    /// Deletes the topic with its messages and consumers.
    public func delete() async throws {
        try await jetStream.delete("STREAM.DELETE.\(name)", missing: .topicNotFound)
    }

    // MARK: Messages

    /// Returns the message with a sequence; `nil` if the topic does not have it.
    public func message(at sequence: UInt64) async throws -> TopicMessage? {
        sequence == 0 ? nil : try await message(["seq": JSON(sequence)])
    }

    /// Returns the newest message on a subject; `nil` if there is none.
    public func lastMessage(on subject: String) async throws -> TopicMessage? {
        try Subjects.validate(subject, allowsWildcards: true)
        return try await message(["last_by_subj": JSON(subject)])
    }

    /// Returns the number of messages on each stored subject that matches a pattern.
    ///
    /// A dictionary has only one entry for subjects that Unicode calls equivalent. To count those
    /// apart, ask for each by itself.
    public func subjects(matching pattern: String = ">") async throws -> [String: UInt64] {
        try await subjects(matching: pattern, most: .max)
    }

    /// The same, but fails at the first page that reports more than `most` subjects.
    func subjects(matching pattern: String, most: Int) async throws -> [String: UInt64] {
        try Subjects.validate(pattern, allowsWildcards: true)
        let query: JSON = ["subjects_filter": JSON(pattern)]
        let counts = try await jetStream.pages("STREAM.INFO.\(name)", query) {
            page -> [(String, UInt64)] in
            guard page["total"].count ?? 0 <= most else {
                var error = WiberError(.refused, "More than \(most) subjects match. Select fewer.")
                error.serverCode = WiberError.tooManySubjectsCode
                throw error
            }
            return page["state"]["subjects"].fields.map { ($0.key, $0.value.number ?? 0) }
        }
        return Dictionary(counts) { $1 }
    }

    /// Deletes all messages, or some of them, and returns their number.
    ///
    /// `subject` selects a pattern. Either `before` spares the messages from that sequence on, or
    /// `keeping` spares that many of the newest. After a retry, the number can be too low.
    @discardableResult
    public func purge(
        subject: String? = nil,
        before sequence: UInt64? = nil,
        keeping count: UInt64? = nil
    ) async throws -> UInt64 {
        if let subject { try Subjects.validate(subject, allowsWildcards: true) }
        // No message precedes sequence 1, but a server takes 0 and 1 as no bound at all.
        if let sequence, sequence <= 1 { return 0 }
        let query: JSON = ["filter": JSON(subject), "seq": JSON(sequence), "keep": JSON(count)]
        let response = try await jetStream.call("STREAM.PURGE.\(name)", query, .repeatableWrite)
        return response["purged"].number ?? 0
    }

    /// Deletes one message; with `erases`, the server also overwrites its bytes on disk.
    ///
    /// - Throws: ``WiberError/Code/messageNotFound``
    public func deleteMessage(at sequence: UInt64, erases: Bool = false) async throws {
        let query: JSON = ["seq": JSON(sequence), "no_erase": JSON(!erases)]
        try await jetStream.delete("STREAM.MSG.DELETE.\(name)", query, missing: .messageNotFound)
    }

    /// Sends a get to `endpoint`, which is `STREAM.MSG.GET` by default.
    func message(_ query: JSON, from endpoint: String? = nil) async throws -> TopicMessage? {
        let endpoint = endpoint ?? "STREAM.MSG.GET.\(name)"
        let json: JSON
        do {
            json = try await jetStream.call(endpoint, query, .read)["message"]
        } catch let error as WiberError where error.code == .messageNotFound {
            return nil
        }
        guard let subject = json["subject"].text, let sequence = json["seq"].number,
            let time = json["time"].time,
            let headers = Data(base64Encoded: json["hdrs"].text ?? ""),
            let data = Data(base64Encoded: json["data"].text ?? "")
        else { throw WiberError.unexpected(try json.payload().bytes) }
        let message = Message(subject: subject, payload: Payload(data), headerBlock: Array(headers))
        return TopicMessage(message, in: self, sequence: sequence, time: time)
    }

    // MARK: Consumers

    /// Creates a consumer, or returns it if it exists with the same settings.
    ///
    /// It may also have settings that only Wiber has, such as a rate, which `configuration` omits.
    ///
    /// - Throws: ``WiberError/Code/alreadyExists``, ``WiberError/Code/refused`` if a setting is
    ///   invalid, or ``WiberError/Code/unsupported`` if it needs Wiber and the server is another.
    @discardableResult
    public func createConsumer(_ configuration: Consumer.Configuration) async throws -> Consumer {
        Consumer(self, try await store(configuration, action: "create").configuration)
    }

    /// Creates a durable consumer with default settings, which gets the messages on `filters`.
    ///
    /// It starts at the oldest message, and needs an acknowledgement for each.
    ///
    /// - Throws: The errors of ``createConsumer(_:)``.
    @discardableResult
    public func createConsumer(_ name: String, filters: [String] = []) async throws -> Consumer {
        try await createConsumer(Consumer.Configuration(name: name, filters: filters))
    }

    /// Returns an existing consumer.
    ///
    /// - Throws: ``WiberError/Code/consumerNotFound``
    public func consumer(_ name: String) async throws -> Consumer {
        try Subjects.validate(name: name, of: "consumer")
        let unread = Consumer(self, Consumer.Configuration(name: name))
        return Consumer(self, try await unread.info().configuration)
    }

    /// Returns all of the topic's consumers, in the order of their names.
    public func consumers() async throws -> [Consumer.Info] {
        try await jetStream.pages("CONSUMER.LIST.\(name)") { $0["consumers"].elements }
            .map(Consumer.Info.init)
            .sorted { $0.configuration.name.precedesInBytes($1.configuration.name) }
    }

    func store(
        _ configuration: Consumer.Configuration,
        action: String,
        condition: JSON = .null
    ) async throws -> Consumer.Info {
        try Subjects.validate(name: configuration.name, of: "consumer")
        let filters = configuration.filters
        for filter in filters { try Subjects.validate(filter, allowsWildcards: true) }
        guard jetStream.client.server.isWiber || !configuration.needsWiber else {
            throw WiberError(
                .unsupported,
                "Dead letters, keys, rates, priorities and event-time order need Wiber, but the server at"
                    + " \(jetStream.client.server.address) is another NATS server."
            )
        }
        // A single filter goes into the subject, where permissions can restrict it.
        let endpoint =
            ["CONSUMER.CREATE", name, configuration.name] + (filters.count == 1 ? filters : [])
        let query: JSON = [
            "stream_name": JSON(name), "config": configuration.fields, "action": JSON(action),
            "wiber_if_settings": condition,
        ]
        let response = try await jetStream.call(
            endpoint.joined(separator: "."),
            query,
            .repeatableWrite
        )
        return Consumer.Info(response)
    }
}
