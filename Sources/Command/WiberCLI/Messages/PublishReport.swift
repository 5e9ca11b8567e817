import WiberConfig
import WiberTerminal

/// Prints the result of `wiber pub`, and reports once if the topic was created.
struct PublishReport {
    let topic: String
    private let format: OutputFormat
    private var isNew: Bool

    init(topic: String, isNew: Bool, format: OutputFormat) {
        self.topic = topic
        self.isNew = isNew
        self.format = format
    }

    mutating func stored(_ sequence: UInt64, isDuplicate: Bool) {
        let outcome = isDuplicate ? "Duplicate: already stored" : "Stored"
        print(
            "\(outcome) in topic \(topic) with sequence \(sequence).",
            ["sequence": sequence, "duplicate": isDuplicate]
        )
    }

    mutating func delayed(id: UInt64, isDuplicate: Bool) {
        let outcome = isDuplicate ? "Duplicate: already delayed" : "Delayed"
        print("\(outcome) for topic \(topic) with ID \(id).", ["id": id, "duplicate": isDuplicate])
    }

    /// Reports the lines of standard input.
    mutating func stored(count: Int, last: UInt64) {
        if count == 0 { isNew = false }
        print(
            count == 0
                ? "Nothing was stored: standard input had no lines."
                : "Stored \(Plural.of(count, "message")) in topic \(topic), up to sequence \(last).",
            ["stored": count, "last_sequence": last]
        )
    }

    private mutating func print(_ text: String, _ fields: [String: Any]) {
        switch format {
        case .text:
            if isNew {
                Terminal.say("Created topic \(topic). It captures only the subject '\(topic)'.")
            }
            Terminal.say(text)
        case .json: Terminal.printJSON(fields.merging(["topic": topic, "created": isNew]) { $1 })
        }
        isNew = false
    }
}
