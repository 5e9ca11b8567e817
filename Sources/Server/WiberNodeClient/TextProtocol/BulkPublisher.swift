import Glibc
import WiberBase

/// Publishes each input line as a message, as soon as the line is read.
package struct BulkPublisher {
    /// The longest line, in bytes, which is the default `max_payload`.
    static let lineLengthMax = 1 << 20

    private let topic: String
    private let input: Int32
    private let eventTime: () -> String?
    private var pipeline: PublishPipeline
    private var buffer: [UInt8] = []
    private var offset = 0
    private var isAtEnd = false
    private var tooLong = false
    /// The `errno` of a failed read of the input.
    private var inputError: Int32?

    /// Creates a publisher that reads the descriptor `input`, which is standard input by default.
    ///
    /// `eventTime` is called once for each message, and returns `nil` if it has no event time.
    package init(
        _ client: TopicClient,
        topic: String,
        window: Int,
        input: Int32 = 0,
        eventTime: @escaping () -> String? = { nil }
    ) {
        self.eventTime = eventTime
        self.topic = topic
        self.input = input
        pipeline = PublishPipeline(client.line, window: window)
    }

    /// Publishes until the input ends or an error occurs.
    ///
    /// After a refusal or an input error, it stops sending and waits for the outstanding replies.
    /// Empty lines are skipped. `progress` periodically receives the number of stored messages.
    ///
    /// - Returns: the number of stored messages, and the sequence of the last one.
    /// - Throws: ``ClientError/partly(stored:refused:unknown:cause:)``
    package mutating func run(
        progress: (Int) -> Void = { _ in }
    ) throws -> (stored: Int, lastSequence: UInt64) {
        do {
            while !isAtEnd || pipeline.waiting > 0 {
                let wantsInput = !isAtEnd && !pipeline.isFull
                if wantsInput { try addLines() }
                try pipeline.flush()
                if try pipeline.takeReady() > 0 || pipeline.waiting == 0 {
                    progress(pipeline.stored)
                }
                if pipeline.refused > 0 { isAtEnd = true }
                if !isAtEnd, !pipeline.isFull, hasCompleteLine { continue }
                guard !isAtEnd || pipeline.waiting > 0 else { break }
                if pipeline.waiting == 0 { try pipeline.line.connection.receive(within: 0) }
                pipeline.wait(or: isAtEnd || pipeline.isFull ? -1 : input)
                if !isAtEnd, !pipeline.isFull { fill() }
            }
        } catch let error as ClientError {
            throw partly("\(error)")
        }
        if let refusal = pipeline.firstRefusal {
            throw partly(
                "Message \(refusal.number) was refused: \(refusal.text) (\(refusal.code.rawValue))"
            )
        }
        if let inputError {
            throw partly("Cannot read the input: \(String(cString: strerror(inputError))).")
        }
        if tooLong { throw partly("An input line is longer than 1 MiB. Split it.") }
        return (pipeline.stored, pipeline.lastSequence)
    }

    private func partly(_ cause: String) -> ClientError {
        .partly(
            stored: pipeline.stored,
            refused: pipeline.refused,
            unknown: pipeline.waiting,
            cause: cause
        )
    }

    private var hasCompleteLine: Bool { buffer[offset...].contains(UInt8(ascii: "\n")) }

    /// Adds the complete lines in the buffer, until the window is full.
    private mutating func addLines() throws {
        while !pipeline.isFull, let end = buffer[offset...].firstIndex(of: UInt8(ascii: "\n")) {
            add(buffer[offset..<end])
            offset = end + 1
            if pipeline.batchLength > 256 << 10 { try pipeline.flush() }
        }
        buffer.removeFirst(offset)
        offset = 0
        if buffer.count > Self.lineLengthMax {
            tooLong = true
            isAtEnd = true
        }
    }

    private mutating func add(_ text: ArraySlice<UInt8>) {
        let text = text.last == UInt8(ascii: "\r") ? text.dropLast() : text
        guard !text.isEmpty else { return }
        let command = eventTime().map { "PUBAT \(topic) \($0) " } ?? "PUB \(topic) "
        pipeline.add(Array(command.utf8) + text + [13, 10])
    }

    /// Reads the available input.
    ///
    /// The last line may lack a line ending.
    private mutating func fill() {
        var poll = pollfd(fd: input, events: Int16(POLLIN), revents: 0)
        guard Glibc.poll(&poll, 1, 0) > 0 else { return }
        var chunk = [UInt8](repeating: 0, count: 64 << 10)
        let count = read(input, &chunk, chunk.count)
        if count > 0 {
            buffer += chunk[..<count]
        } else if count < 0 {
            guard errno != EINTR, errno != EAGAIN else { return }
            inputError = errno
            isAtEnd = true
        } else {
            isAtEnd = true
            if buffer.count <= Self.lineLengthMax { add(buffer[...]) }
            buffer.removeAll()
        }
    }
}
