/// The value in the leader's reply to an atomic batch of jobs
/// (docs/design/workflows.md#many-jobs-in-one-request).
///
/// It has the three numbers with spaces between them. That of any other topic has only the first.
package struct JobTally: Equatable {
    /// The value in the reply to a single publish that has replaced a job.
    package static let replacedValue: String = "replaced"

    /// The number of jobs in the request.
    package var count: UInt64 = 0
    /// The number of those that the queue already had.
    package var duplicates: UInt64 = 0
    /// The number of those that have replaced a job.
    package var replaced: UInt64 = 0

    package init(count: UInt64) { self.count = count }

    /// Parses the value of a reply.
    package init(_ value: String) {
        let numbers: [UInt64] = value.utf8.split(separator: UInt8(ascii: " ")).map {
            UInt64(String(decoding: $0, as: UTF8.self)) ?? 0
        }
        count = numbers.first ?? 0
        duplicates = numbers.dropFirst().first ?? 0
        replaced = numbers.dropFirst(2).first ?? 0
    }

    /// The value for the reply.
    package var value: String { "\(count) \(duplicates) \(replaced)" }

    /// The number of jobs that are new in the queue.
    package var added: UInt64 { count - min(count, duplicates &+ replaced) }

    /// Returns the end of a refusal that is about one job of a batch; `index` counts from 0.
    package static func remark(aboutJobAt index: Int) -> String {
        "(job \(index + 1) of the batch)"
    }
}
