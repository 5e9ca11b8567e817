/// The document at `/api/console`.
package struct ConsoleInfo: Document {
    /// The kind of process that serves the console, which decides the pages that it shows.
    package enum Mode: String, NamedCases {
        /// A node.
        case node
        /// `wiber cluster up`, which can also start and stop nodes.
        case launcher
        /// `wiber guide`, which has no cluster.
        case guides
    }

    package let version: String
    package let mode: Mode
    package let readOnly, monitoringOnly, guides: Bool

    package init(version: String, mode: Mode, isReadOnly: Bool, isMonitoringOnly: Bool) {
        self.version = version
        self.mode = mode
        readOnly = isReadOnly || isMonitoringOnly
        monitoringOnly = isMonitoringOnly
        guides = !isMonitoringOnly
    }
}

/// The process of a node that the launcher runs.
package struct ProcessReport: Document {
    /// Whether the process runs.
    package enum State: String, NamedCases { case running, paused, stopped }

    package let node: String
    package let state: State
    @Nullable package var pid: Int32?

    package init(node: String, state: State, pid: Int32?) {
        self.node = node
        self.state = state
        self.pid = pid
    }
}

/// The document at `/api/guides`.
package struct GuideList: Document {
    /// One guide.
    package struct Entry: Document {
        package let id, title, summary, topic: String
        package let nodes, ideas: [String]
    }

    package let guides: [Entry]
}

/// A request to start a sandbox.
package struct SandboxRequest: RequestDocument {
    package static let example = #"{"guide":"election"}"#

    package let guide: String
}
