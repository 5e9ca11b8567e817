import Testing
import WiberBase
import WiberJetStream

@Suite("The task of Celery or Dramatiq in a payload")
struct FrameworkTaskTests {
    /// Its body is a pickle, and its sender has hidden the password.
    private static let celery = #"""
        {"body": "gASVDQAAAAAAAABLAksDhpR9lE6HlC4=", "content-encoding": "binary",
        "content-type": "application/x-python-serialize", "headers": {"lang": "py",
        "task": "tasks.add", "id": "7f", "eta": null, "timelimit": [null, null],
        "argsrepr": "(2, 3)", "kwargsrepr": "{'password': '***'}"}, "properties": {}}
        """#

    private static func dramatiq(_ arguments: String) -> String {
        #"{"queue_name":"default","actor_name":"greet","args":\#(arguments),"kwargs":{},"#
            + #""options":{},"message_id":"9c","message_timestamp":1}"#
    }

    private func read(_ json: some Collection<UInt8>, encodes: Bool = true) -> FrameworkTask? {
        (encodes ? Base64.encode(Array(json)) : Array(json))
            .withUnsafeBytes { FrameworkTask(payload: $0) }
    }

    @Test(arguments: [true, false])
    func `the headers describe a task of Celery, whatever its serializer`(encodes: Bool) throws {
        let task = try #require(read(Self.celery.utf8, encodes: encodes))
        let texts: [String] = [task.framework, task.name, task.id, task.arguments, task.keywords]
        #expect(texts == ["celery", "tasks.add", "7f", "(2, 3)", "{'password': '***'}"])
    }

    @Test func `the arguments of Dramatiq lose only their needless escapes`() throws {
        let task = try #require(read(Self.dramatiq(#"["Zo\u00eb \"Z\"\n",1e3]"#).utf8))
        let texts: [String] = [task.framework, task.name, task.id, task.arguments, task.keywords]
        #expect(texts == ["dramatiq", "greet", "9c", #"["Zoë \"Z\"\n",1e3]"#, ""])
    }

    @Test func `long arguments are cut between two characters`() throws {
        let long = String(repeating: "€", count: 100_000)
        let shown = try #require(read(Self.dramatiq(#"["\#(long)"]"#).utf8)).arguments
        #expect(shown == #"["\#(long.prefix(340))..."#)
    }

    @Test func `other, incomplete, deep and huge payloads are no tasks`() {
        let deep = String(repeating: "[", count: 9_999) + String(repeating: "]", count: 9_999)
        let huge = #"["\#(String(repeating: "x", count: 1 << 20))"]"#
        let others: [String] = [
            #"{"to":"ada"}"#, #"{"body":"","headers":7}"#, #"{"actor_name":"greet"}"#,
            Self.dramatiq(deep), Self.dramatiq(huge),
        ]
        for json in others { #expect(read(json.utf8) == nil) }
        for json in [Self.celery, Self.dramatiq(#"["Ada"]"#)].map({ Array($0.utf8) }) {
            for length in json.indices { #expect(read(json.prefix(length)) == nil) }
        }
    }
}
