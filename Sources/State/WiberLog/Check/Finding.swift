/// How a damaged part of a data directory can be repaired.
public enum Remedy: String, Sendable {
    /// The next start repairs it locally, and so does ``LogRepair``.
    case start
    /// The node starts, and rebuilds the file from its own log once it reads the damaged part.
    case rebuild
    /// The node starts and fetches the missing data from other replicas.
    case replicas
    /// No repair is possible, and the node refuses to start.
    case none

    /// An explanation for the operator.
    public var text: String {
        switch self {
        case .start: "the node repairs this at its next start"
        case .rebuild:
            "the node rebuilds it from the log once it reads the damaged part; `wiber data repair`"
                + " deletes it now"
        case .replicas:
            "the node fetches this from other replicas after its next start; a single node"
                + " refuses to start"
        case .none: "this cannot be repaired, and the node refuses to start"
        }
    }
}

/// A damaged part of a data directory, and its remedy.
public struct Finding: Hashable, Sendable {
    /// The location and description of the damage.
    public var damage: Damage
    /// How the damage can be repaired.
    public var remedy: Remedy

    /// Creates a finding from its fields.
    package init(_ damage: Damage, _ remedy: Remedy) {
        self.damage = damage
        self.remedy = remedy
    }
}

extension Damage {
    /// The remedy that the repair action implies.
    var remedy: Remedy {
        switch repairAction {
        case .entry, .file, .start: .replicas
        case .bytes: .start
        case nil: .none
        }
    }
}
