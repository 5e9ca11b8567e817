import Testing

@testable import WiberConfig

@Suite("The syntax of nats-server's configuration file")
struct SettingsParserTests {
    /// The settings on one line, in a canonical form.
    private func shown(_ value: SettingValue) -> String {
        switch value {
        case .text(let text): "<\(text)>"
        case .list(let items): "[" + items.map(shown).joined() + "]"
        case .map(let settings): "{" + settings.map { $0.key + shown($0.value) }.joined() + "}"
        }
    }

    @Test(arguments: [
        ("", "{}"),
        ("a: 1\r\nb = 2\n\tc 3; d:x, e=-1", "{a<1>b<2>c<3>d<x>e<-1>}"),
        ("# one\na: 1 # two\n// three\nb: [ # four\n x, y\n z, ]", "{a<1>b[<x><y><z>]}"),
        ("a\n{\n b { c: 1 }\n}\nd [ {e: 1} ]", "{a{b{c<1>}}d[{e<1>}]}"),
        ("{\n \"a\": true,\n \"b\": {\"c\": \"x\"}\n}\n", "{a<true>b{c<x>}}"),
        (
            "a: 127.0.0.1:-1\nb: nats-route://h:1\nc: :4222",
            "{a<127.0.0.1:-1>b<nats-route://h:1>c<:4222>}"
        ),
        (##"$SYS: "$a \"#b\"", c: 'd\e', f: """##, ##"{$SYS<$a "#b">c<d\e>f<>}"##),
    ])
    func `each form of the syntax is read`(text: String, expected: String) throws {
        #expect(shown(.map(try SettingsParser.parse(text))) == expected)
    }

    @Test(arguments: [
        ("{\n  \"port\": : \"invalid syntax\"\n}", "line 2: expected a value, found ':'"),
        ("a: 1\nb:", "line 2: expected a value, found the end"),
        ("a {\n b: 1\n", "line 3: expected a key or '}'"),
        ("a: [1", "line 1: expected a value"),
        ("a: 1 }", "line 1: expected a key, found '}'"),
        ("{} a", "line 1: expected the end of the file"),
        ("a: 'b\nc'", "line 1: a string has no closing quote"),
        (#"a: "\q""#, "line 1: invalid escape"),
        ("a: $B", "line 1: variables are not supported"),
    ])
    func `a parse error names its line`(text: String, words: String) {
        let error = #expect(throws: OptionError.self) { try SettingsParser.parse(text) }
        #expect(error?.description.hasPrefix("Parse error on " + words) == true)
    }

    @Test(arguments: ["[", "{a"])
    func `deep nesting is refused`(opening: String) {
        let text = "a " + String(repeating: opening, count: 50_000)
        let error = #expect(throws: OptionError.self) { try SettingsParser.parse(text) }
        #expect(error?.description.contains("nested too deeply") == true)
    }

    @Test func `every truncated JSON file is an error`() {
        let text = #"{"a": [1, {"b": "c\n"}], "d": {"e": 'f'}}"#
        for length in 1..<text.count {
            #expect(throws: OptionError.self) {
                try SettingsParser.parse(String(text.prefix(length)))
            }
        }
    }
}
