/// Receives the results and the progress of a migration.
package protocol MigrationObserver: AnyObject {
    /// Receives the plan of each stream.
    func show(_ items: [Migration.Item])
    /// Receives the plan for MQTT, which `isBlocked` if it would lose sessions without consent.
    func show(_ mqtt: MQTTMigration, isBlocked: Bool)
    /// Receives the name of a copy whose stream the origin has deleted.
    func didFindOrphan(_ name: String)
    /// Receives the number of the origin's stored users, which do not move.
    func didFindUsers(_ count: UInt64)
    /// Receives the result of comparing a copy with its origin.
    func didVerify(_ plan: StreamPlan, _ result: StreamComparison)
    /// Receives the number of converted retained messages.
    func didConvert(_ count: Int)
    /// Receives a moved stream, and the consumers whose later acknowledgements are unknown.
    func didMove(_ plan: StreamPlan, inexact: [ConsumerPlan])
    /// Starts a long task, which counts the things that `label` names.
    func beginProgress(_ label: String, goal: Int)
    /// Receives the count of the current task.
    func showProgress(_ count: Int)
    /// Ends the current task, which may have failed.
    func endProgress()
}
