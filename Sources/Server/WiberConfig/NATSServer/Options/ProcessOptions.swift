/// The settings for the log, and for the files that tell other programs about the process.
package struct ProcessOptions: Equatable, Sendable {
    package private(set) var pidFile: String?
    package private(set) var portsDirectory: String?
    package private(set) var logFile: String?
    /// The size at which the log file is rotated, in bytes; `nil` for the default.
    package private(set) var logFileSizeMax: Int?
    /// The log files that are kept, the newest included; `nil` for the default.
    package private(set) var logFilesMax: Int?
    package private(set) var logsTime = true
    private var isDebug = false
    private var isTrace = false

    /// Whether debug messages are logged.
    package var isVerbose: Bool { isDebug || isTrace }

    /// The settings that a reload cannot change.
    var startupText: String {
        var fixed = self
        (fixed.isDebug, fixed.isTrace) = (false, false)
        return "\(fixed)"
    }

    /// Applies one top-level key, and returns `false` if it is none of these settings.
    mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "pid_file": pidFile = try value.optionalString()
        case "ports_file_dir": portsDirectory = try value.optionalString()
        case "log_file": logFile = try value.optionalString()
        case "logfile_size_limit": logFileSizeMax = try value.limit(in: 1...Int.max)
        case "logfile_max_num": logFilesMax = try value.limit(in: 2...1_000)
        case "logtime": logsTime = try value.flag()
        case "debug": isDebug = try value.flag()
        case "trace": isTrace = try value.flag()
        case _: return false
        }
        return true
    }
}
