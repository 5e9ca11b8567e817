extension JetStream {
    /// The consequence of sending a request twice.
    enum Effect {
        case read
        case repeatableWrite
        case singleWrite
    }

    /// The most that the pages of one list may add up to, in bytes.
    private static let listSizeMax = 64 << 20

    /// Returns the subject of an endpoint, such as `STREAM.INFO.orders`.
    package func subject(for endpoint: String) throws -> String {
        let subject = "$JS.\(domain.map { "\($0)." } ?? "")API.\(endpoint)"
        try Subjects.validate(subject, allowsWildcards: true)
        return subject
    }

    /// Sends a request, and returns its successful response.
    @discardableResult
    func call(_ endpoint: String, _ query: JSON = .null, _ effect: Effect) async throws -> JSON {
        try await respond(endpoint, query == .null ? Payload() : try query.payload(), effect).json
    }

    /// Deletes something, and succeeds if only a repeat of the request finds it missing.
    func delete(_ endpoint: String, _ query: JSON = .null, missing: WiberError.Code) async throws {
        do {
            try await call(endpoint, query, .repeatableWrite)
        } catch let error as WiberError where error.code == missing && error.mayBeStored {
            return
        }
    }

    /// Requests the pages of a list, and returns their elements.
    func pages<Element>(
        _ endpoint: String,
        _ query: JSON = [:],
        elements: (JSON) throws -> [Element]
    ) async throws -> [Element] {
        var (all, query, size) = ([Element](), query, 0)
        let deadline = ContinuousClock.now + timeout
        while true {
            query["offset"] = JSON(all.count)
            let page = try await respond(endpoint, try query.payload(), .read)
            let found = try elements(page.json)
            all += found
            if found.isEmpty || all.count >= page.json["total"].count ?? 0 { return all }
            size += page.payload.bytes.count
            guard size < Self.listSizeMax else {
                throw WiberError(.tooLarge, "The list exceeds 64 MiB. Select a part of it.")
            }
            guard .now < deadline else {
                throw WiberError(.timeout, "The list was not complete after \(timeout).")
            }
        }
    }

    func respond(
        _ endpoint: String,
        _ payload: Payload,
        _ effect: Effect,
        waiting wait: Duration = .zero
    ) async throws -> (payload: Payload, json: JSON) {
        let message = try Outgoing(try subject(for: endpoint), payload)
        let patience =
            effect == .singleWrite || makesOneAttempt ? nil : client.options.timeout + wait
        return try await retrying(effect, until: .now + timeout + wait) { deadline in
            let reply: Message
            do {
                reply = try await client.connection
                    .exchange(message, until: deadline, patience: patience) { $0 }
            } catch let error as WiberError where error.code == .noResponders {
                throw withoutAPI
            }
            // A job's result can be valid JSON that the parser refuses, such as 1e999.
            let bytes = reply.payload.bytes
            guard
                let json = JSON(object: bytes)
                    ?? JSON(object: RawFields(Queue.Job.Status.rawNames + ["jobs"], in: bytes).rest)
            else {
                throw WiberError.unexpected(reply.payload.bytes).afterSending
            }
            guard var error = WiberError(response: json, to: endpoint) else {
                return (reply.payload, json)
            }
            // On nats-server, "offline" lasts until a replica returns. On Wiber, until a restore.
            if WiberError.offlineCodes.contains(error.serverCode ?? 0), !client.server.isWiber {
                error.code = .unavailable
            }
            // A leader that fails during a change leaves its outcome open.
            throw error.serverCode == WiberError.noLeaderCode ? error.afterSending : error
        }
    }

    /// Runs an attempt again after each temporary failure, for as long as that is safe.
    ///
    /// The final error may be stored if any of the attempts may be.
    func retrying<Result>(
        _ effect: Effect,
        until end: ContinuousClock.Instant? = nil,
        _ attempt: (_ deadline: ContinuousClock.Instant) async throws -> Result
    ) async throws -> Result {
        let deadline = end ?? .now + timeout
        var backoff = Backoff()
        var mayBeStored = false
        while true {
            do {
                return try await attempt(deadline)
            } catch var error as WiberError {
                mayBeStored = effect != .read && (mayBeStored || error.mayBeStored)
                error.mayBeStored = mayBeStored
                guard canRetry(after: error), effect != .singleWrite || !mayBeStored else {
                    throw error
                }
                do {
                    try await backoff.pause(until: deadline)
                } catch {
                    throw mayBeStored ? WiberError.taskCancelled.afterSending : error
                }
                guard .now < deadline else { throw error }
            }
        }
    }

    /// Runs an edit, which reads and writes settings, again until no other edit has come between.
    ///
    /// - Throws: ``WiberError/Code/conflict`` after ``timeout``, or if the edit may have been made.
    package func editing<Result>(_ edit: () async throws -> Result) async throws -> Result {
        let deadline = ContinuousClock.now + timeout
        var backoff = Backoff()
        while true {
            do {
                return try await edit()
            } catch var error as WiberError where error.isEditConflict {
                error.code = .conflict
                // Starting again would make the change twice.
                guard !error.mayBeStored, .now < deadline else { throw error }
                try await backoff.pause(until: deadline)
            }
        }
    }

    func canRetry(after error: WiberError) -> Bool {
        error.isTemporary && !makesOneAttempt && !client.connection.isClosed
    }

    private var withoutAPI: WiberError {
        let server = client.server
        if let domain {
            return WiberError(.unsupported, "No server answers for the JetStream domain \(domain).")
        }
        return server.hasJetStream
            ? WiberError(.unavailable, "JetStream does not answer at \(server.address).")
            : WiberError(
                .unsupported,
                "JetStream is turned off on the server at \(server.address)."
            )
    }
}

extension WiberError {
    static let noLeaderCode = 10_008
    static let badRequestCode = 10_003
    static let tooManySubjectsCode = 10_117
    static let offlineCodes = [10_118, 10_119]
    /// With this code, nats-server says that it is still storing a message with the same ID.
    static let duplicateInProgressCode = 10_158

    /// Whether an update was refused because its settings have changed since they were read.
    package var isEditConflict: Bool { serverStatus == 409 && serverCode == Self.badRequestCode }

    /// Reads a response that lacks the expected result.
    package init(response bytes: [UInt8], to request: String) {
        self =
            JSON(object: bytes).flatMap { WiberError(response: $0, to: request) }
            ?? .unexpected(bytes)
    }

    /// Reads the `error` of a response or an acknowledgement; `nil` if there is none.
    init?(response: JSON, to request: String) {
        let error = response["error"]
        guard error != .null else { return nil }
        let text = (error["description"].text ?? "no reason given").prefix(1_000)
        let code: Code =
            switch (error["err_code"].count, error["code"].count) {
            case (_, 403): .permissionDenied
            case (10_059, _): .topicNotFound
            case (10_014, _), (10_149, _): .consumerNotFound
            case (10_037, _), (10_043, _): .messageNotFound
            case (10_057, _) where text.hasSuffix("EOF") || text == "no message found":
                .messageNotFound
            case (10_058, _), (10_013, _), (10_148, _): .alreadyExists
            case (10_060, _), (10_070, _), (10_071, _), (10_164, _): .conflict
            case (10_054, _), (10_097, _): .tooLarge
            case (10_077, _) where text.hasPrefix("maximum"): .full
            case (19_001, _): .conflict
            case (19_002, _): .full
            case (10_109, _): .sealed
            case (10_039, _), (10_076, _): .unsupported
            case (Self.duplicateInProgressCode, _), (_, 429), (_, 503): .unavailable
            case _: .refused
            }
        let reason = code == .topicNotFound ? "the topic does not exist. Create it first" : text
        self.init(
            code,
            "The server refused \(request): \(reason)\(reason.hasSuffix(".") ? "" : ".")"
        )
        serverCode = error["err_code"].count
        serverStatus = error["code"].count
        serverDescription = String(text)
    }
}
