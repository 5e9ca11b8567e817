/// The error in the acknowledgement of a NATS publish.
struct PublishRefusal: Decodable {
    private let description: String
    private let status: Int
    private let code: Int?

    private enum CodingKeys: String, CodingKey {
        case description
        case status = "code"
        case code = "err_code"
    }

    /// The code of a refused rollup, whose status is 500 although a retry cannot help.
    private static let rollupCode = 10_111

    /// Returns the error for the user, which adds the remedy to nats-server's terse text.
    func error(topic: String) -> ClientError {
        let text = remedy(topic).map { "\(description). \($0)" } ?? description
        return status < 500 || code == Self.rollupCode ? .refused(text) : .unavailable(text)
    }

    private func remedy(_ topic: String) -> String? {
        switch description {
        case "expected stream does not match": "The subject belongs to topic \(topic)."
        case "invalid per-message TTL":
            "Use whole seconds, a duration such as 1h30m, or `never`. The minimum is one second."
        case "per-message TTL is disabled": "Run `wiber topic edit \(topic) --message-ttl` first."
        case "rollup not permitted": "Run `wiber topic edit \(topic) --rollup` first."
        case "maximum messages exceeded", "maximum bytes exceeded":
            "Purge messages, or raise the quota with `wiber topic edit \(topic)`."
        case _: nil
        }
    }
}
