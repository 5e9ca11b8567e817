import Foundation
import Hummingbird
import Synchronization
import WiberBase
import WiberConfig
import WiberJSON
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberOperations
import WiberSettings
import WiberShardContext

/// The routes that list, create, change and delete topics.
struct TopicRoutes: Sendable {
    let host: ShardHost
    let api: JetStreamCalls

    func add(to router: APIRouter) {
        router.respond(to: API.topics.list) { try await list($0) }
        router.respond(to: API.topics.info) { call in
            try await host.withTopic(call.name) { .json($0) }
        }
        router.respond(to: API.topics.settings) { _ in
            var json = JSONWriter()
            TopicSetting.describeAll(into: &json)
            return .json(json.bytes)
        }
        router.respond(to: API.topics.create) { call in
            let topic = try Self.parse(await call.bytes(), with: TopicRequest.topic)
            Caller.current.created.withLock { $0 = topic.name.text }
            return try await submit(.createTopic(topic))
        }
        router.respond(to: API.topics.update) { try await update($0) }
        router.respond(to: API.topics.delete) { try await submit(.deleteTopic(name: $0.name)) }
        router.respond(to: API.topics.transfer) {
            try await submit(.transfer(topic: $0.name, node: $0.body().node))
        }
        router.respond(to: API.topics.move) {
            try await submit(.moveTopic(name: $0.name, nodes: $0.body().nodes))
        }
        router.respond(to: API.topics.replicas) {
            try await submit(.setReplicas(name: $0.name, $0.body().replicas))
        }
        router.respond(to: API.topics.purge) {
            try await submit(Self.command(for: $0.body(), of: $0.name))
        }
    }

    private func list(_ call: APICall<NoBody>) async throws -> Response {
        let caller = Caller.current
        if call.query("all") == "true" {
            try await host.administer(.confirmState, in: caller.account).reply()
        }
        let range = try call.page()
        let search = call.query("search") ?? ""
        let account = caller.coversAllAccounts ? nil : caller.account
        let page = try await host.scan { core in
            core.topicsPage(
                in: account,
                search: search,
                offset: range.lowerBound,
                limit: range.count
            )
        }
        return .page(page.json, total: page.total)
    }

    private func submit(_ command: AdminCommand) async throws -> Response {
        try await host.administerForCaller(command).response()
    }

    private func update(_ call: APICall<TopicEdit>) async throws -> Response {
        let edit = try await call.edit()
        var changes = try Self.parse(edit.changes, with: TopicRequest.changes)
        if let read = edit.expected, !read.fields.isEmpty {
            changes.expect(try Self.parse(read.bytes, with: TopicRequest.changes))
        }
        do {
            if !call.isConfirmed { try await host.refuseDeletion(by: changes, in: call.name) }
        } catch let question as APIFailure where question.code == .needsConfirmation {
            // No user should confirm an edit that is then refused.
            let rehearsal = try await Rehearsal(on: host, api: api)
            throw try await rehearsal.refusal(of: changes, in: call.name) ?? question
        }
        changes.keepsData = !call.isConfirmed
        return try await submit(.updateTopic(name: call.name, changes))
    }

    static func parse<Value>(
        _ body: [UInt8],
        with parser: (Data) throws -> Value
    ) throws -> Value {
        do {
            return try parser(Data(body))
        } catch {
            throw APIFailure(.badArguments, "\(error)")
        }
    }

    private static func command(for purge: TopicPurge, of name: String) throws -> AdminCommand {
        guard purge.before == nil || purge.keep == nil else {
            throw APIFailure(.badArguments, "Specify `before` or `keep`, not both.")
        }
        let before = purge.before.map { Sequence($0) }
        let keep = purge.keep ?? 0
        if let subject = purge.subject {
            return .purgeSubject(topic: name, subject: subject, before: before, keep: keep)
        }
        guard let before else { return .keep(topic: name, newest: keep) }
        return .purge(topic: name, before: before)
    }
}

extension ShardHost {
    /// Passes a topic's JSON to `body`, or answers with the status 404, also to a change.
    func withTopic(
        _ name: String,
        _ body: ([UInt8]) async throws -> Response
    ) async throws -> Response {
        let topic = Caller.current.topic(name)
        if let json = try await inspect({ $0.topicJSON(topic) }) { return try await body(json) }
        // It may have been created through another node just now.
        try await administer(.confirmState, in: topic.account).reply()
        if let json = try await inspect({ $0.topicJSON(topic) }) { return try await body(json) }
        return .failure(.noTopic(name))
    }
}
