import WiberJetStream

extension Bucket {
    /// The codes with which a stream refuses a publish.
    private enum Refusal {
        static let tooLarge: UInt64 = 10_054
        static let wrongLastSequence: UInt64 = 10_071
        static let storeFailed: UInt64 = 10_077
        static let concurrentCondition: UInt64 = 10_164
        static let timeToLiveDisabled: UInt64 = 10_166
    }

    /// Returns a successful response, and throws the error of any other in the terms of buckets.
    func checked(_ response: EncodedObject) throws -> EncodedObject {
        guard response["error"] != nil, let error = APIError(response: response.bytes) else {
            return response
        }
        let command = "wiber \(kind.rawValue)"
        let reason = error.text.dropLast(error.text.hasSuffix(".") ? 1 : 0)
        let text =
            switch error.code {
            case APIError.streamNotFound.code:
                "ERR NO_BUCKET There is no \(self). List the buckets with `\(command) ls`."
            case APIError.streamNameInUse.code:
                "The \(self) already exists with other settings. Change it with `\(command) edit`."
            case APIError.streamSealed.code:
                "ERR SEALED The \(self) is sealed, so it cannot be changed."
            case APIError.tooManySubjects.code:
                "The \(self) has too many entries to list at once. Select some of the keys with a"
                    + " pattern such as `users.>`, or run `\(command) ls \(name)`."
            case Refusal.wrongLastSequence, Refusal.concurrentCondition:
                "ERR CONFLICT Another client changed the same entry of the \(self). Try again."
            case Refusal.tooLarge:
                "The value is too large for the \(self). Check its limit with"
                    + " `\(command) info \(name)`."
            case Refusal.timeToLiveDisabled:
                "The \(self) does not allow a TTL for each key. Allow it with"
                    + " `wiber topic edit \(stream) --message-ttl`."
            case Refusal.storeFailed where error.text.hasPrefix("maximum"):
                "ERR FULL The \(self) is full. Raise its limit with"
                    + " `\(command) edit \(name) --max-bucket-size SIZE`, or remove data."
            case _ where error.status == 503 || error.status == 429:
                throw ClientError.unavailable(
                    "The \(self) is unavailable: \(reason). Check the nodes with"
                        + " `wiber cluster status`."
                )
            case _: "The server refused the request for the \(self): \(reason)."
            }
        throw ClientError.refused(text)
    }
}
