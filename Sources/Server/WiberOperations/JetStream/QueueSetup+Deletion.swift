import WiberBase
import WiberJetStream
import WiberSettings

extension QueueSetup {
    /// Returns a phrase for the loss of jobs that a user must confirm, if an edit leads to one.
    package func deletion(by changes: [String: String], of name: String) async throws -> String? {
        let old = try await settings(of: name, isCurrent: true)
        var new = old
        // The edit itself reports an invalid value.
        do { try new.change(changes) } catch { return nil }
        return old.topic.deletion(byChangeTo: new.topic)
    }
}
