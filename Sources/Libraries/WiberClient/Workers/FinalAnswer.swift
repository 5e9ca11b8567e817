/// The answer with which a worker ends its turn with a job.
struct FinalAnswer {
    /// Decodes any JSON.
    private struct AnyValue: Decodable {
        init(from decoder: any Decoder) {}
    }

    /// The bytes that are sent from each end of a long error, of which the server keeps half.
    private static let errorEndBytes = 4 << 10
    /// A node of version 0.4 does not know the first of these, and stores the second as a result.
    private static let withoutResult: [Payload] = [
        #"+ACK {"result_dropped":true}"#, #"+ACK {"result":\#(Queue.Job.Status.standIn)}"#,
    ]

    let ending: JobWorker.Ending
    /// The answer, followed by plainer ones for a server that refuses its size or its JSON.
    let wordings: [Payload]
    private(set) var error: String?
    /// The position of the first wording that lacks the job's result.
    private(set) var firstWithoutResult = Int.max

    /// Chooses the answer; `result` is `nil` if the handler has not started or not returned.
    init(
        _ result: Result<Payload?, any Error>?,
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
        case (.later(let delay, let isPlanned), _):
            let reason = Self.shortened(chosen?.description ?? "")
            self.init(.released, releasingFor: delay, reason: reason, isPlanned: isPlanned)
        case (_, .timeLimit?):
            let text = "The job has exceeded its time limit of \(timeLimit?.settingText ?? "0s")."
            let detail = chosen?.description ?? ""
            self.init(failure: detail.isEmpty ? text : "\(detail)\n\(text)", retryAfter: nil)
        case (_, .canceled?):
            self.init(.canceled, releasingFor: .zero, reason: "The job was canceled.")
        case (_, .leaseLost?):
            self.init(.leaseLost, releasingFor: .zero, reason: "The worker has lost the lease.")
        case (_, .some):
            self.init(.released, releasingFor: .zero, reason: "The worker has shut down.")
        case (.fail(let delay), nil):
            self.init(failure: chosen?.description ?? "", retryAfter: delay)
        case (nil, nil): self.init(failure: error.map { "\($0)" } ?? "", retryAfter: nil)
        }
    }

    private init(_ ending: JobWorker.Ending, _ wordings: [Payload], error: String? = nil) {
        (self.ending, self.wordings, self.error) = (ending, wordings, error)
    }

    private init(
        _ ending: JobWorker.Ending,
        releasingFor delay: Duration,
        reason: String,
        isPlanned: Bool = true
    ) {
        let start = #"-NAK {"release":true,"delay":\#(max(0, delay.wholeNanoseconds))"#
        let details = #","reason":\#(Self.quoted(reason))"# + (isPlanned ? #","planned":true"# : "")
        let wordings = [Payload(start + details + "}"), Payload(start + "}")]
        self.init(ending, wordings, error: isPlanned ? nil : reason)
    }

    private init(failure: String, retryAfter: Duration?) {
        let reason = Self.shortened(failure)
        let delay = retryAfter.map { [#""delay":\#(max(0, $0.wholeNanoseconds))"#] } ?? []
        let wordings = [delay + [#""reason":\#(Self.quoted(reason))"#], delay]
            .map { Payload("-NAK {\($0.joined(separator: ","))}") }
        self.init(.failed, wordings, error: reason)
    }

    /// Prefers JSON to a string, and a string to bytes; `result` is `nil` if it cannot be encoded.
    private init(result: Payload?) {
        guard result?.bytes.isEmpty != true else {
            self.init(.done, ["+ACK"])
            return
        }
        var exact: [Payload] = []
        if let result, result.bytes.count <= JobWorker.resultBytesMax {
            let text = result.text
            if text.utf8.elementsEqual(result.bytes) {
                let isJSON = (try? result.decode(AnyValue.self)) != nil
                exact = ((isJSON ? [text] : []) + [Self.quoted(text)])
                    .filter { $0.utf8.count <= JobWorker.resultBytesMax }
                    .map { Payload(#"+ACK {"result":\#($0)}"#) }
            }
            exact.append(Payload(Array("+ACK bytes ".utf8) + result.bytes))
        }
        self.init(.done, exact + Self.withoutResult)
        firstWithoutResult = exact.count
    }

    /// Keeps the start and the end of a long error, because a traceback names its exception last.
    private static func shortened(_ error: String) -> String {
        let bytes = error.utf8
        guard bytes.count > 2 * errorEndBytes else { return error }
        let ends = Array(bytes.prefix(errorEndBytes)) + "\n[...]\n".utf8
        return String(decoding: ends + bytes.suffix(errorEndBytes), as: UTF8.self)
    }

    /// Returns a text as a JSON string.
    private static func quoted(_ text: String) -> String {
        var bytes = Array("\"".utf8)
        for byte in text.utf8 {
            switch Unicode.Scalar(byte) {
            case "\"", "\\": bytes += [UInt8(ascii: "\\"), byte]
            case "\n": bytes += #"\n"#.utf8
            case ..<" ":
                let digits = String(0x100 + Int(byte), radix: 16).dropFirst()
                bytes += #"\u00\#(digits)"#.utf8
            case _: bytes.append(byte)
            }
        }
        return Payload(bytes).text + "\""
    }
}
