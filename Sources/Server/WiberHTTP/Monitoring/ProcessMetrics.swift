import Foundation
import Glibc
import WiberNIO
package import WiberShardContext

/// The kernel's statistics for this process, mostly under Prometheus's standard metric names.
package enum ProcessMetrics {
    package static var current: [Metric] {
        let fields = statistics
        // Fields 14, 15, 20, 22 and 24 of proc(5)'s `stat`; the list starts with field 3.
        func value(_ field: Int) -> Double {
            fields.indices.contains(field - 3) ? Double(fields[field - 3]) ?? 0 : 0
        }
        let ticks = Double(max(1, sysconf(Int32(_SC_CLK_TCK))))
        let page = Double(sysconf(Int32(_SC_PAGESIZE)))
        return [
            Metric(
                name: "process_cpu_seconds_total",
                help: "Total user and system CPU time, in seconds.",
                kind: .counter,
                labels: [],
                value: (value(14) + value(15)) / ticks
            ),
            gauge(
                "process_resident_memory_bytes",
                "Resident memory size, in bytes.",
                value(24) * page
            ),
            gauge("process_virtual_memory_bytes", "Virtual memory size, in bytes.", value(23)),
            gauge("process_threads", "Threads.", value(20)),
            gauge(
                "process_start_time_seconds",
                "Start time of the process, in seconds since the Unix epoch.",
                bootTime + value(22) / ticks
            ),
            gauge("process_open_fds", "Number of open file descriptors.", openFiles),
            gauge("process_max_fds", "Maximum number of open file descriptors.", filesMax),
        ] + threadTimes
    }

    /// The CPU time of each thread that the node has named.
    private static var threadTimes: [Metric] {
        var seconds: [String: Double] = [:]
        for id in (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/task")) ?? [] {
            let parts = text("/proc/self/task/\(id)/stat").split { $0 == "(" || $0 == ")" }
            guard parts.count == 3, parts[1].hasPrefix(ThreadName.prefix), id != "\(getpid())"
            else { continue }
            // Fields 14 and 15; the list starts with field 3.
            let ticks = parts[2].split(separator: " ").dropFirst(11).prefix(2).compactMap {
                Double($0)
            }
            seconds[String(parts[1].dropFirst(ThreadName.prefix.count)), default: 0] +=
                ticks.reduce(0, +) / Double(max(1, sysconf(Int32(_SC_CLK_TCK))))
        }
        return seconds.sorted { $0.key < $1.key }.map { name, value in
            Metric(
                name: "wiber_thread_cpu_seconds_total",
                help: "CPU time of the event loop, an I/O thread or a disk thread, in seconds.",
                kind: .counter,
                labels: [("thread", name)],
                value: value
            )
        }
    }

    /// Resident memory in bytes, and average CPU use since the start as a percentage of one core.
    static var use: (memory: UInt64, cpu: Double) {
        let fields = statistics
        func value(_ field: Int) -> Double {
            fields.indices.contains(field - 3) ? Double(fields[field - 3]) ?? 0 : 0
        }
        let ticks = Double(max(1, sysconf(Int32(_SC_CLK_TCK))))
        let uptime = text("/proc/uptime").prefix { $0 != " " }
        let age = (Double(uptime) ?? 0) - value(22) / ticks
        let memory = max(0, value(24)) * Double(sysconf(Int32(_SC_PAGESIZE)))
        return (UInt64(memory), (value(14) + value(15)) / ticks / max(age, 0.01) * 100)
    }

    /// The fields of `/proc/self/stat` after the process name, which may contain any character.
    private static var statistics: [Substring] {
        text("/proc/self/stat").split(separator: ")").last?.split(separator: " ") ?? []
    }

    private static let bootTime: Double = {
        let line = text("/proc/stat").split(separator: "\n").first { $0.hasPrefix("btime ") }
        return line.flatMap { Double($0.dropFirst(6)) } ?? 0
    }()

    private static var openFiles: Double {
        let names = try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")
        return Double(names?.count ?? 0)
    }

    private static var filesMax: Double {
        var limit = rlimit()
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        return getrlimit(resource, &limit) == 0 ? Double(limit.rlim_cur) : 0
    }

    private static func gauge(_ name: String, _ help: String, _ value: Double) -> Metric {
        Metric(name: name, help: help, kind: .gauge, labels: [], value: value)
    }

    private static func text(_ path: String) -> String {
        (try? String(contentsOfFile: path, encoding: .utf8)) ?? ""
    }
}
