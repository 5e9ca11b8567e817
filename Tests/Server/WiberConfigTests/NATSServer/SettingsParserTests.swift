import Testing

@testable import WiberConfig

@Suite("The syntax of nats-server's configuration file")
struct SettingsParserTests {
    private static let environment = [
        "PORT": "4222", "LIST": "[a, $PORT]", "EMPTY": "", "SPACED": "'a b'", "LOOP": "$LOOP",
        "BROKEN": "my hunter2",
    ]
    private static let files = [
        "etc/users.conf": "U = {user: a}\nport: 1\ninclude ../shared/more.conf",
        "shared/more.conf": "more: $PORT", "etc/child.conf": "b: $A",
        "etc/loop.conf": "include loop.conf",
    ]

    private func parse(_ text: String) throws(OptionError) -> [Setting] {
        let source = SettingsSource(environment: Self.environment) { path in
            Self.files[path].map { Array($0.utf8) }
        }
        return try SettingsParser.parse(Array(text.utf8), path: "etc/n.conf", source: source)
    }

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
        ("a\n{\n b { c:\n 1 }\n}\nd [ {e: 1} ]", "{a{b{c<1>}}d[{e<1>}]}"),
        ("{\n \"a\": true,\n \"b\": {\"c\": \"x\"}\n}\n{ d: 1 }", "{a<true>b{c<x>}d<1>}"),
        (
            "a: 127.0.0.1:-1\nb: nats-route://h:1\nc: :4222",
            "{a<127.0.0.1:-1>b<nats-route://h:1>c<:4222>}"
        ),
        (##"$SYS: "$a \"#b\"", c: 'd\e', f: """##, ##"{$SYS<$a "#b">c<d\e>f<>}"##),
        (#"a: x\x41\\y, b: "\xc3\xa9\t""#, "{a<xA\\y>b<é\t>}"),
        ("a: 'b\nc', d: (\n e)\n) f\n)\ng: 1", "{a<b\nc>d<\n e)\n) f\n>g<1>}"),
        ("a: b#c, d: 1.5#e\nf: 2016-05-04T18:53:41Z", "{a<b#c>d<1.5>f<2016-05-04T18:53:41Z>}"),
        ("a { b: 1 }\nA: 2\na { c: 3 }\n}\n", "{a{c<3>}A<2>}"),
        ("a: $2a$05$x/y.z", "{a<$2a$05$x/y.z>}"),
    ])
    func `each form of the syntax is read`(text: String, expected: String) throws {
        #expect(shown(.map(try parse(text))) == expected)
    }

    @Test(arguments: [
        ("A: 1, b { A: 2, c: [$A] }, d: $A", "{A<1>b{A<2>c[<2>]}d<1>}"),
        ("a: $PORT, PORT: 1, b: $PORT", "{a<4222>PORT<1>b<1>}"),
        ("a: $LIST, b: $EMPTY, c: $SPACED", "{a[<a><4222>]b<>c<a b>}"),
        ("port: 2\nINCLUDE ./users.conf; u: $U", "{port<1>U{user<a>}more<4222>u{user<a>}}"),
        ("a { include '/../shared/more.conf' }, include: b", "{a{more<4222>}include<b>}"),
    ])
    func `variables and included files are resolved`(text: String, expected: String) throws {
        #expect(shown(.map(try parse(text))) == expected)
    }

    @Test(arguments: [
        ("{\n  \"port\": : \"invalid syntax\"\n}", "line 2: unexpected text after a value"),
        ("a: 1\nb:\n1", "line 2: expected a value"),
        ("a {\n b: 1\n", "line 3: a block has no closing"),
        ("a: [1", "line 1: expected a value"),
        ("{} a", "line 1: expected a value"),
        ("a: 'b\nc", "line 2: a string has no closing quote"),
        ("a: (\nb\n )", "line 3: a block string"),
        (#"a: "\q""#, "line 1: invalid escape"), (#"a: "\xff""#, "line 1: a key or value is not"),
        ("a { B: 1 }\nc: $B", "line 2: the variable $B is not set"),
        ("password: $hunter2", "line 1: the variable in a password"),
        ("token: $BROKEN", "line 1 of $BROKEN: unexpected text"),
        ("a: $LOOP", "line 1 of $LOOP: the values or variables are nested"),
        ("A: 1\ninclude child.conf", "line 1 of etc/child.conf: the variable $A"),
        ("include loop.conf", "line 1 of etc/loop.conf: too many included files"),
        ("include none", "line 1: cannot read the included file etc/none"),
    ])
    func `a parse error names its line, and no secret`(text: String, words: String) {
        let error = #expect(throws: OptionError.self) { try parse(text) }?.description ?? ""
        #expect(error.hasPrefix("Parse error on " + words) && !error.contains("hunter2"))
    }

    @Test(arguments: [
        ("a " + String(repeating: "[", count: 5_000), "nested too deeply"),
        ("a " + String(repeating: "{a ", count: 5_000), "nested too deeply"),
        ("a: 1\n" + String(repeating: "a: [$a]\n", count: 100), "nested too deeply"),
        ("a: 1\n" + String(repeating: "a: [$a, $a, $a, $a]\n", count: 20), "too many values"),
        (String(repeating: "include users.conf\n", count: 501), "too many included files"),
    ])
    func `a small file cannot cause unlimited work`(text: String, words: String) {
        let error = #expect(throws: OptionError.self) { try parse(text) }
        #expect(error?.description.contains(words) == true)
    }

    @Test func `every truncated JSON file is an error`() {
        let text = #"{"a": [1, {"b": "c\n"}], "d": {"e": 'f'}}"#
        for length in 1..<text.count {
            #expect(throws: OptionError.self) { try parse(String(text.prefix(length))) }
        }
    }
}
