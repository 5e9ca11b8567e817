/// The answer with which a worker ends its turn with a job.
struct FinalAnswer {
    /// Decodes any JSON.
    private struct AnyValue: Decodable {
        init(from decoder: any Decoder) {}
    }

    /// The bytes that are sent from each end of a long error, of which the server keeps half.
    private static let errorEndBytes = 4 << 10
    private static let cutMark = "... (cut)"

    let ending: JobWorker.Ending
    /// The answer, followed by plainer ones for a server that refuses its size or its JSON.
    let wordings: [String]
    private(set) var error: String?
    private(set) var isResultCut = false

    /// Chooses the answer; `result` is `nil` if the handler has not started or not returned.
    init(
        _ result: Result<Payload, any Error>?,
        interruption: RunningJob.Interruption?,
        timeLimit: Duration?
    ) {
        let error: (any Error)?
        switch result {
        case .success(let output):
            self.init(result: output)
            return
        case .failure(let thrown): error = thrown
        case nil: error = nil
        }
        let chosen = error as? JobError
        switch (chosen?.kind, interruption) {
        case (.giveUp, _):
            let reason = Self.shortened(chosen?.description ?? "")
            self.init(.dead, ["+TERM \(reason)", "+TERM"], error: reason)
        case (.later(let delay, let obstacle), _):
            self.init(.released, releasingFor: delay, error: obstacle.map(Self.shortened))
        case (_, .timeLimit?):
            let text = "The job has exceeded its time limit of \(timeLimit?.settingText ?? "0s")."
            let detail = chosen?.description ?? ""
            self.init(failure: detail.isEmpty ? text : "\(detail)\n\(text)", retryAfter: nil)
        case (_, .canceled?): self.init(.canceled, releasingFor: .zero)
        case (_, .leaseLost?): self.init(.leaseLost, releasingFor: .zero)
        case (_, .some): self.init(.released, releasingFor: .zero)
        case (.fail(let delay), nil):
            self.init(failure: chosen?.description ?? "", retryAfter: delay)
        case (nil, nil): self.init(failure: error.map { "\($0)" } ?? "", retryAfter: nil)
        }
    }

    private init(_ ending: JobWorker.Ending, _ wordings: [String], error: String? = nil) {
        (self.ending, self.wordings, self.error) = (ending, wordings, error)
    }

    private init(_ ending: JobWorker.Ending, releasingFor delay: Duration, error: String? = nil) {
        let start = #"-NAK {"release":true,"delay":\#(max(0, delay.wholeNanoseconds))"#
        let explained = error.map { [#"\#(start),"reason":\#(Self.quoted($0).json)}"#] } ?? []
        self.init(ending, explained + [start + "}"], error: error)
    }

    private init(failure: String, retryAfter: Duration?) {
        let reason = Self.shortened(failure)
        let delay = retryAfter.map { [#""delay":\#(max(0, $0.wholeNanoseconds))"#] } ?? []
        let wordings = [delay + [#""reason":\#(Self.quoted(reason).json)"#], delay]
            .map { "-NAK {\($0.joined(separator: ","))}" }
        self.init(.failed, wordings, error: reason)
    }

    private init(result: Payload) {
        guard !result.bytes.isEmpty else {
            self.init(.done, ["+ACK"])
            return
        }
        let limit = JobWorker.resultBytesMax
        // One more byte than the limit is enough to make the text too long.
        let text = Payload(result.bytes.prefix(limit + 1)).text
        let (quoted, isCut) = Self.quoted(text, limit: limit)
        let isJSON =
            result.bytes.count <= limit && text.utf8.elementsEqual(result.bytes)
            && (try? result.decode(AnyValue.self)) != nil
        let values = isJSON ? [text, quoted] : [quoted]
        self.init(.done, values.map { #"+ACK {"result":\#($0)}"# } + ["+ACK"])
        isResultCut = isCut && !isJSON
    }

    /// Keeps the start and the end of a long error, because a traceback names its exception last.
    private static func shortened(_ error: String) -> String {
        let bytes = error.utf8
        guard bytes.count > 2 * errorEndBytes else { return error }
        let ends = Array(bytes.prefix(errorEndBytes)) + "\n[...]\n".utf8
        return String(decoding: ends + bytes.suffix(errorEndBytes), as: UTF8.self)
    }

    /// Returns a text as a JSON string of at most `limit` bytes.
    private static func quoted(_ text: String, limit: Int = .max) -> (json: String, isCut: Bool) {
        var bytes = Array("\"".utf8)
        // The number of bytes after which the mark still fits.
        var markPosition = bytes.count
        for letter in text.unicodeScalars {
            switch letter {
            case "\"", "\\": bytes += "\\\(letter)".utf8
            case "\n": bytes += #"\n"#.utf8
            case ..<" ":
                let digits = String(0x100 + letter.value, radix: 16).dropFirst()
                bytes += #"\u00\#(digits)"#.utf8
            case _: bytes += letter.utf8
            }
            guard bytes.count < limit else {
                return (Payload(bytes[..<markPosition]).text + cutMark + "\"", true)
            }
            if bytes.count + cutMark.utf8.count < limit { markPosition = bytes.count }
        }
        return (Payload(bytes).text + "\"", false)
    }
}
