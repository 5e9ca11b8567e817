import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberClient
import WiberConfig
import WiberNodeClient
import WiberTerminal

import struct WiberClient.Message

/// The command `wiber req`.
struct Req: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "req",
        abstract: "Send a request and show the replies.",
        discussion: """
            Works with any NATS server. Without a payload, all of standard input is the request.

            Examples:
              wiber req time.now ""
              wiber req echo "hello {{Count}}" --templates --count 3
              wiber req orders.price "42" -H Currency:EUR --replies 2 --timeout 500ms
            """,
        aliases: ["request"]
    )
    @Argument(help: "The subject to send the request to.") var subject: ProtocolToken
    @Argument(help: "The request body. It may be empty.") var payload: String?
    @Option(help: ArgumentHelp("Send this many requests, one after the other.", valueName: "n"))
    var count = 1
    @Option(help: ArgumentHelp("Wait for this many replies to each request.", valueName: "n"))
    var replies = 1
    @Option(help: ArgumentHelp("Wait this long for replies, such as 2s.", valueName: "duration"))
    var timeout = TimeArgument.seconds(5)
    @Flag(name: [.short, .long], help: "Print only the payloads, each followed by a newline.")
    var raw = false
    @OptionGroup var message: MessageOptions
    @OptionGroup var client: ClientOptions

    func validate() throws {
        guard (1...1_000_000_000).contains(count) else {
            throw ValidationError("--count must be from 1 to 1000000000.")
        }
        guard (1...65_536).contains(replies) else {
            throw ValidationError("--replies must be from 1 to 65536.")
        }
    }

    func run() async throws {
        try await client.guarded {
            let body = try payload.map { Array($0.utf8) } ?? PayloadFile.read("-")
            try await client.connected(as: "req") { try await send(body, on: $0) }
        }
    }

    @MainActor private func send(_ body: [UInt8], on server: WiberClient) async throws {
        var shown = 0
        for number in 1...count {
            let answers = try await answers(to: message.expand(body, number: number), on: server)
            guard answers.count == replies else {
                throw ClientError.failed(
                    .unknown,
                    "Received \(answers.count) of \(replies) replies from '\(subject)' within "
                        + "\(timeout.duration). Use --timeout to wait longer."
                )
            }
            for answer in answers {
                shown += 1
                MessagePrinter(client.output, isRaw: raw).print(answer, number: shown)
            }
        }
    }

    @MainActor
    private func answers(to body: [UInt8], on server: WiberClient) async throws -> [Message] {
        do {
            return try await server.requestMany(
                subject.text,
                Payload(body),
                headers: message.headers,
                count: replies,
                within: timeout.duration
            )
        } catch let error as WiberError where error.code == .timeout {
            return []
        } catch let error as WiberError where error.code == .noResponders {
            throw ClientError.failed(
                .notFound,
                "No responders for '\(subject)' (status 503). Start one with `wiber reply`."
            )
        }
    }
}

/// The command `wiber reply`.
struct Reply: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "reply",
        abstract: "Reply to requests.",
        discussion: """
            Works with any NATS server, and runs until Ctrl-C or --count. Several instances share \
            the requests unless each has its own --queue. If the connection is lost, the command \
            reconnects for up to 30 seconds.

            Examples:
              wiber reply echo --echo
              wiber reply time.now "it is {{Time}}" --templates
              wiber reply orders.price "9.99" -H Currency:EUR --count 10
            """
    )
    @Argument(help: "The subject to listen on. Wildcards are allowed.") var subject: ProtocolToken
    @Argument(help: "The reply body. Empty by default.") var payload: String?
    @Flag(help: "Reply with the request's payload and headers.") var echo = false
    @Option(help: ArgumentHelp("Join this queue group.", valueName: "name")) var queue:
        ProtocolToken?
    @Option(help: ArgumentHelp("Exit after this many requests.", valueName: "n")) var count: Int?
    @OptionGroup var message: MessageOptions
    @OptionGroup var client: ClientOptions

    func validate() throws {
        if let count, count < 1 { throw ValidationError("--count must be at least 1.") }
        if echo, payload != nil {
            throw ValidationError("Use either a payload or --echo, not both.")
        }
    }

    func run() async throws {
        try await client.guarded {
            try await client.connected(as: "reply") { try await serve(on: $0) }
        }
    }

    @MainActor private func serve(on server: WiberClient) async throws {
        let group = queue?.text ?? "wiber-reply"
        let requests = try await LiveSubscription(to: subject.text, queue: group, on: server)
        Terminal.printError("Replying to requests on \(subject).")
        var number = 0
        try await requests.run { request in
            number += 1
            MessagePrinter(client.output).print(request, number: number)
            if request.replyTo != nil { try await answer(request, number: number, on: server) }
            return number != count
        }
    }

    @MainActor
    private func answer(_ request: Message, number: Int, on server: WiberClient) async throws {
        let (own, received) = (Array((payload ?? "").utf8), request.payload.bytes)
        let body = echo ? received : message.expand(own, number: number, request: received)
        let echoed = echo ? request.headers.filter(\.isValid) : []
        let headers = Headers(fields: echoed + message.headers)
        do {
            try await server.reply(to: request, Payload(body), headers: headers)
        } catch let error as WiberError where [.invalidArgument, .tooLarge].contains(error.code) {
            // One bad request must not stop the service.
            let reason = Terminal.safe(error.message)
            Terminal.printError("wiber: Cannot reply to request \(number). \(reason)")
        }
    }
}

/// A duration argument, such as `2s`.
struct TimeArgument: ExpressibleByArgument, CustomStringConvertible {
    let duration: Duration

    var description: String { "\(duration / .milliseconds(1))ms" }

    static func seconds(_ count: Int) -> TimeArgument { TimeArgument(duration: .seconds(count)) }

    private init(duration: Duration) { self.duration = duration }

    init?(argument: String) {
        guard let time = Quantities.nanoseconds(argument), time > 0 else { return nil }
        duration = .nanoseconds(Int64(clamping: time))
    }
}
