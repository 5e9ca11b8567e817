import CWiber
import Logging
import WiberBase
import WiberShardContext

/// Writes log lines to a ``LogSink``.
struct NodeLogHandler: LogHandler {
    let sink: LogSink
    let format: LogFormat
    let showsTime: Bool
    var metadata: Logger.Metadata = [:]
    /// Shared by all copies of the logger, so that a reload reaches them.
    private let settings: LocalSettings
    private var ownLevel: Logger.Level?

    init(sink: LogSink, format: LogFormat, settings: LocalSettings, showsTime: Bool = true) {
        self.sink = sink
        self.format = format
        self.showsTime = showsTime
        self.settings = settings
    }

    var logLevel: Logger.Level {
        get { ownLevel ?? settings.logLevel }
        set { ownLevel = newValue }
    }

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) {
        let fields = metadata.merging(event.metadata ?? [:]) { _, new in new }
            .sorted { $0.key < $1.key }
        let line = LogLine(
            time: Timestamp(wiber_wall_nanoseconds()),
            level: "\(event.level)",
            message: "\(event.message)",
            fields: fields.map { ($0.key, "\($0.value)") },
            showsTime: showsTime
        )
        let priority: Journal.Priority =
            switch event.level {
            case .trace, .debug: .debug
            case .info: .info
            case .notice: .notice
            case .warning: .warning
            case .error: .error
            case .critical: .critical
            }
        sink.write(line.rendered(as: format), priority)
    }
}

extension Logger {
    /// Logs a shard's trace event.
    func log(_ event: TraceEvent) {
        let level: Logger.Level =
            switch event.level {
            case .debug: .debug
            case .info, .audit: .info
            case .warning: .warning
            case .error: .error
            }
        guard logLevel <= level else { return }
        let metadata = Logger.Metadata(
            event.metadata.map { ($0.0, .string($0.1)) },
            uniquingKeysWith: { first, _ in first }
        )
        log(level: level, "\(event.message)", metadata: metadata)
    }
}
