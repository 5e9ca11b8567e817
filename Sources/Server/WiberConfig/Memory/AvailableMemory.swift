import Foundation

/// The memory that a node has, and how that is known.
package struct AvailableMemory: Equatable, Sendable {
    /// The origin of the figure, whose raw value appears in the log.
    package enum Source: String, Sendable {
        case machine, cgroup, environment, setting
    }

    /// An environment variable with a value that is not allowed.
    package struct Invalid: Error, CustomStringConvertible {
        let text: String

        package var description: String {
            let rule = Quantities.bytes(text) == nil ? Quantities.sizeRule : "at least 256MiB"
            return "\(variable) is '\(text)', but must be \(rule)."
        }
    }

    /// The environment variable that stands in for the setting `memory`.
    package static let variable = "WIBER_MEMORY"
    /// The least memory into which the default budgets fit, in bytes.
    package static let bytesMin = 256 << 20

    /// The size, in bytes.
    package var bytes: Int
    /// The origin of ``bytes``.
    package var source: Source

    /// The machine's memory, or the limit of this process's cgroup if that is lower.
    package static var detected: Self {
        detect(physical: Int(clamping: ProcessInfo.processInfo.physicalMemory)) { path in
            let data = try? FileHandle(forReadingFrom: URL(filePath: path)).readToEnd()
            return data.map { String(decoding: $0, as: UTF8.self) }
        }
    }

    /// Returns the memory that the environment states, or else the ``detected`` one.
    package static func read(from environment: [String: String]) throws(Invalid) -> Self {
        guard let text = environment[variable], !text.isEmpty else { return detected }
        guard let bytes = Quantities.bytes(text), bytes >= bytesMin else {
            throw Invalid(text: text)
        }
        return Self(bytes: Int(clamping: bytes), source: .environment)
    }

    /// An equal part for each of `count` users, but not less than a node needs.
    package func shared(by count: Int) -> Self {
        Self(bytes: max(Self.bytesMin, bytes / max(1, count)), source: source)
    }

    /// Finds the lowest limit; `read` returns the text of a file, or `nil` if it is missing.
    static func detect(physical: Int, read: (String) -> String?) -> Self {
        func lines(_ path: String) -> [Substring] { read(path)?.split(separator: "\n") ?? [] }
        var limits: [Substring] = []
        for folder in cgroups(lines("/proc/self/cgroup"), mounts: lines("/proc/self/mountinfo")) {
            for name in ["max", "high", "limit_in_bytes"] {
                limits += lines("\(folder)/memory.\(name)")
            }
            // Version 1 also tells a container the limits of the parents that it cannot see.
            let key = "hierarchical_memory_limit "
            limits += lines("\(folder)/memory.stat").filter { $0.hasPrefix(key) }.map {
                $0.dropFirst(key.count)
            }
        }
        guard let lowest = limits.compactMap({ Int($0) }).min(), lowest < physical else {
            return Self(bytes: physical, source: .machine)
        }
        return Self(bytes: lowest, source: .cgroup)
    }

    /// The directories of the process's cgroups and of their visible parents; see cgroups(7).
    private static func cgroups(_ memberships: [Substring], mounts: [Substring]) -> [String] {
        func hasMemory(_ list: Substring) -> Bool { list.split(separator: ",").contains("memory") }
        var folders: [String] = []
        for mount in mounts {
            // The root and the mount point are fields 4 and 5. The type, the source and the options are last.
            let fields = mount.split(separator: " ")
            guard fields.count >= 10 else { continue }
            let type = fields[fields.count - 3]
            guard type == "cgroup2" || type == "cgroup" && hasMemory(fields[fields.count - 1])
            else { continue }
            // The names of systemd's units can have backslashes, which this file escapes.
            let root = fields[3].replacing("\\134", with: "\\").split(separator: "/")
            for membership in memberships {
                let parts = membership.split(
                    separator: ":",
                    maxSplits: 2,
                    omittingEmptySubsequences: false
                )
                guard parts.count == 3, type == "cgroup2" ? parts[1].isEmpty : hasMemory(parts[1])
                else { continue }
                let path = parts[2].split(separator: "/")
                guard path.starts(with: root) else { continue }
                var folder = String(fields[4])
                folders.append(folder)
                for name in path.dropFirst(root.count) {
                    folder += "/\(name)"
                    folders.append(folder)
                }
            }
        }
        return folders
    }
}
