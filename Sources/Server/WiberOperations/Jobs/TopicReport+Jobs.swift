import WiberBase
package import WiberJetStream
package import WiberManagementAPI
import WiberNodeClient

extension TopicReport {
    /// Returns the subject to which a new job of this queue is published.
    ///
    /// - Throws: ``ClientError`` if the topic is not a queue, or the key or the subject do not fit.
    package func subjectOfJob(key: String?, given: String?) throws -> String {
        let (rule, key): (JobSubjects, ByteString?) = (
            try jobSubjects(), key.map { ByteString($0) }
        )
        do throws(APIError) {
            let subject: [UInt8] = try rule.subject(given.map { ByteString($0) }, key: key)
            return String(decoding: subject, as: UTF8.self)
        } catch {
            let isBadKey: Bool = key.map { JobIdentity.key(named: $0.utf8) == nil } == true
            throw ClientError.failed(isBadKey ? .badName : .badArguments, error.text)
        }
    }

    /// Returns the rule for the subjects of this queue's new jobs.
    ///
    /// - Throws: ``ClientError`` if the topic is not a queue that takes jobs.
    package func jobSubjects() throws -> JobSubjects {
        guard let queue else {
            let text = "Topic \(name) is not a job queue. List the queues with `wiber queue ls`."
            throw ClientError.failed(.badState, inertReason ?? text)
        }
        guard !subjects.isEmpty else {
            let text =
                "Queue \(name) has no subjects, so it takes no jobs. Run"
                + " `\(shell: "wiber queue edit \(name) --subjects \("\(name).>")")`, or"
                + " `\(shell: "wiber queue add \(name)")` if it is incomplete."
            throw ClientError.failed(.badState, inertReason ?? text)
        }
        return JobSubjects(
            queue: ByteString(name),
            patterns: subjects.map { ByteString($0) },
            keyToken: Int(clamping: queue.keyToken)
        )
    }
}
