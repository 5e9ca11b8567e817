package import WiberBase

/// Answers the questions of ``Repair`` about the layers above.
package protocol RepairDelegate: AnyObject {
    /// Whether a backup is reading a topic, whose segments must then stay as they are.
    func isBackedUp(_ group: GroupID) -> Bool
}
