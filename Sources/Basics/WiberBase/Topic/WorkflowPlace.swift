/// The place of a job in its workflow (docs/design/workflows.md#stored-jobs).
///
/// The publisher writes the name, the step and `Wiber-Always`. The leader adds the rest:
///
///     Wiber-Workflow-Place: <birth> <size>
public struct WorkflowPlace: Equatable, Sendable {
    /// The first value of each header, which one pass over a job's headers finds.
    private struct Values {
        var name: UnsafeRawBufferPointer?
        var step: UnsafeRawBufferPointer?
        var always: UnsafeRawBufferPointer?
        var stamp: UnsafeRawBufferPointer?

        init(in headers: UnsafeRawBufferPointer) {
            var start: Int = 0
            while let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: headers, from: start)
            {
                let line = UnsafeRawBufferPointer(rebasing: headers[start..<end])
                start = end + 1
                guard line.first == UInt8(ascii: "W") else { continue }
                name = name ?? Self.value(of: .workflow, in: line)
                step = step ?? Self.value(of: .step, in: line)
                always = always ?? Self.value(of: .always, in: line)
                stamp = stamp ?? Self.value(of: .workflowPlace, in: line)
            }
        }

        @inline(__always)
        private static func value(
            of header: Header,
            in line: UnsafeRawBufferPointer
        ) -> UnsafeRawBufferPointer? {
            line.isHeader(header) ? NATSHeaders.trimmed(line[(header.utf8.count + 1)...]) : nil
        }
    }

    /// Most jobs have fewer bytes of headers than the four that a workflow needs.
    private static let headersMin: Int = 80

    /// The longest name of a workflow, in bytes.
    public static let nameLengthMax: Int = 255
    /// The numbers that a step can have.
    public static let steps: ClosedRange<UInt32> = 1...1_000_000_000

    /// The name of the workflow, which is unique within its key.
    public var name: ByteString
    /// The job's step.
    public var step: UInt32
    /// Whether the job also runs if a lower step is stuck or canceled.
    public var runsAlways: Bool
    /// The first sequence of the workflow's first job, which tells it from others with its name.
    public var birth: Sequence = .zero
    /// The number of jobs that the workflow had when the message was stored.
    ///
    /// A leader that finds fewer knows that some are missing.
    public var size: UInt64 = 0

    /// Creates a place that a publisher has asked for.
    public init(name: ByteString, step: UInt32, runsAlways: Bool) {
        self.name = name
        self.step = step
        self.runsAlways = runsAlways
    }

    /// Reads the place of a stored job, or returns `nil` if the job has no workflow.
    public init?(_ job: MessageBody) {
        guard let headers = job.headers, headers.count > Self.headersMin else { return nil }
        let values: Values = Values(in: headers)
        guard let value = values.stamp, let name = values.name,
            (1...Self.nameLengthMax).contains(name.count),
            let step = values.step.flatMap(Self.step(in:)),
            let space = value.firstIndex(of: UInt8(ascii: " ")),
            let birth = Self.number(in: value[..<space]),
            let size = Self.number(in: value[(space + 1)...])
        else { return nil }
        let runsAlways: Bool = values.always?.elementsEqual("true".utf8) == true
        self.init(name: ByteString(bytes: name), step: step, runsAlways: runsAlways)
        self.birth = Sequence(birth)
        self.size = size
    }

    /// The value of `Wiber-Workflow-Place`.
    public var stamp: [UInt8] {
        var value: [UInt8] = []
        value.reserveCapacity(32)
        value.appendDecimal(birth.rawValue)
        value.appendLiteral(" ")
        value.appendDecimal(size)
        return value
    }

    /// Returns whether the leader has made a message of a queue the job of a workflow.
    @inline(__always)
    public static func isStated(in job: MessageBody) -> Bool {
        guard let headers = job.headers, headers.count > headersMin else { return false }
        return NATSHeaders.value(of: .workflowPlace, in: headers) != nil
    }

    /// Returns whether a name passes through a header and through JSON unchanged.
    public static func isValid(name: some Collection<UInt8>) -> Bool {
        let bytes: [UInt8] = Array(name)
        return (1...nameLengthMax).contains(bytes.count) && bytes.withUnsafeBytes(UTF8Check.isValid)
            && bytes.allSatisfy { $0 >= 0x20 } && bytes.first != 0x20 && bytes.last != 0x20
    }

    /// Reads the value of `Wiber-Step`, or returns `nil` if it is not among the ``steps``.
    public static func step(in value: UnsafeRawBufferPointer) -> UInt32? {
        number(in: value[...]).map { UInt32(clamping: $0) }.flatMap {
            steps.contains($0) ? $0 : nil
        }
    }

    private static func number(in digits: Slice<UnsafeRawBufferPointer>) -> UInt64? {
        guard (1...19).contains(digits.count) else { return nil }
        var number: UInt64 = 0
        for byte in UnsafeRawBufferPointer(rebasing: digits) {
            let digit: UInt8 = byte &- UInt8(ascii: "0")
            guard digit < 10 else { return nil }
            number = 10 * number + UInt64(digit)
        }
        return number
    }
}

/// The state of the lower steps, which a job that runs always gets in `Wiber-Lower-Steps`.
public enum LowerSteps: String, CaseIterable, Sendable {
    /// All their jobs are done or skipped.
    case done
    /// One of their jobs is dead or missing.
    case stuck
    /// One of their jobs was canceled.
    case canceled
}

extension MessageBody {
    /// The running job that a job with `Wiber-Replace-Id` had to wait for, if there was one.
    public var jobPredecessor: Sequence? {
        NATSHeaders.text(of: .predecessor, in: headers).flatMap { UInt64($0) }.map { Sequence($0) }
    }
}
