extension WiberError.Code {
    /// The key-value bucket or the object bucket does not exist.
    public static let bucketNotFound = Self(rawValue: "bucketNotFound")
    /// The object that a link points to does not exist.
    public static let objectNotFound = Self(rawValue: "objectNotFound")
    /// The contents of an object do not match its size or its digest.
    public static let corrupt = Self(rawValue: "corrupt")
}

extension Bucket {
    /// Runs an operation on the topic, and throws its error in the terms of buckets.
    func explained<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as WiberError {
            throw explaining(error)
        }
    }

    /// Runs a publish, and throws its error in the terms of buckets.
    func writing<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as WiberError {
            guard error.code == .topicNotFound else { throw explaining(error) }
            // A mirror exists, but captures no subjects.
            _ = try await status()
            throw WiberError(.refused, "Nothing was stored: the \(self) accepts no writes.")
        }
    }

    func explaining(_ error: WiberError) -> WiberError {
        var result = error
        if error.code == .topicNotFound { result.code = .bucketNotFound }
        guard let reason = error.serverDescription else {
            // Only an ordered read reports a missing topic without the server's words.
            guard error.code == .topicNotFound else { return error }
            return result.reworded("The \(self) was deleted and created again. Start over.")
        }
        let end = reason.hasSuffix(".") ? "" : "."
        result.message =
            switch error.code {
            case .topicNotFound: "There is no \(self). Create it first."
            case .alreadyExists:
                "The \(self) already exists with other settings. Open it, and update its bucket."
            case .sealed: "The \(self) is sealed, so it cannot be changed."
            case .conflict where !error.isEditConflict:
                "Another client changed the same entry of the \(self). Try again."
            case .tooLarge: "The value is too large for the \(self). Raise its maxValueSize."
            case .full: "The \(self) is full. Raise its maxBytes, or remove data."
            case .unavailable: "The \(self) is unavailable: \(reason)\(end)"
            case _: "The server refused the request for the \(self): \(reason)\(end)"
            }
        return result
    }
}

extension WiberError {
    /// The same error with another message.
    func reworded(_ message: String) -> WiberError {
        var error = self
        error.message = message
        return error
    }
}
