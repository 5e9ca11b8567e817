import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("MQTT devices with the users of Mosquitto")
    struct MQTTLoginTests {
        /// The output of mosquitto_passwd for the password `secret`.
        private static let hash: String =
            "$7$101$ZJep+fjIktNBEhgS$6+fplnalkUzJlALnWR14ylozWJ/Nj16yg/kj"
            + "ye2OvCv02ed5bnB0V4u7C7rBtEb32DSNiYEn6yb+TimhK+1RUA=="

        /// Logs in with MQTT 5, subscribes, and prints the reason codes of CONNACK and SUBACK.
        private static let program = #"""
            import socket, ssl

            def text(value):
                return len(value).to_bytes(2, "big") + value.encode()

            def exchange(stream, kind, body):
                size = [len(body)] if len(body) < 128 else [len(body) & 127 | 128, len(body) >> 7]
                stream.write(bytes([kind] + size) + body)
                stream.flush()
                stream.read(1)
                length = stream.read(1)[0]
                if length >= 128:
                    length = length - 128 + (stream.read(1)[0] << 7)
                return stream.read(length)

            def attempt(port, has_tls, user, password, *filters):
                link = socket.create_connection(("127.0.0.1", port), 50)
                if has_tls:
                    trust = ssl.create_default_context(cafile="certs/ca.pem")
                    link = trust.wrap_socket(link, server_hostname="127.0.0.1")
                stream = link.makefile("rwb")
                start = text("MQTT") + bytes([5, 0xC2, 0, 0, 0])
                codes = [exchange(stream, 0x10, start + text("s.1") + text(user) + text(password))[1]]
                for name in filters:
                    codes.append(exchange(stream, 0x82, bytes([0, 1, 0]) + text(name) + bytes(1))[-1])
                print(*codes)
            """#

        @Test func `a password file and placeholders hold on the plain and the TLS port`() throws {
            let tls = try TLSFixture()
            let taken = [tls.node.port, tls.node.rpcPort, tls.node.httpPort]
            let ports = try FreePorts.take(5).filter { !taken.contains($0) }
            let (plain, secure) = (ports[0], ports[1])
            try configure(tls, plain: plain, secure: secure)
            try Data("ann:\(Self.hash)\n".utf8).write(to: tls.file("passwd"))
            try tls.node.startAndWait()
            try tls.awaitLog("Listening for MQTT clients on tls://127.0.0.1:\(secure)")

            let filters = "'d/ann/s.1/#', 'd/bob/s.1/#', 'd/ann/+/#'"
            let before = try attempts(
                [
                    "\(plain), False, 'ann', 'secret', \(filters)",
                    "\(secure), True, 'ann', 'secret', \(filters)",
                    "\(plain), False, 'ann', '\(Self.hash)'", "\(plain), False, 'bob', 'secret'",
                ],
                tls
            )
            #expect(before == "0 0 135 135\n0 0 135 135\n134\n134\n")

            try Data("bob:\(Self.hash)\n".utf8).write(to: tls.file("passwd"))
            tls.node.process?.signal(SIGHUP)
            try tls.awaitLog("configuration reloaded")
            let after = try attempts(
                [
                    "\(secure), True, 'bob', 'secret', \(filters)",
                    "\(plain), False, 'ann', 'secret'",
                ],
                tls
            )
            #expect(after == "0 135 0 135\n134\n")
        }

        private func configure(_ tls: TLSFixture, plain: Int, secure: Int) throws {
            let users = """
                authorization:
                  users_file: passwd
                  default_permissions: { subscribe: "d.{{name()}}.{{client-id()}}.>" }
                """
            try tls.configure(more: users)
            let yaml = try tls.text("cluster.yaml").replacing(
                "id: n1,",
                with: "id: n1, mqtt_port: \(plain), mqtt_tls_port: \(secure),"
            )
            try Data(yaml.utf8).write(to: tls.cluster.configuration)
        }

        /// Calls the program's `attempt` with each list of arguments, and returns the output.
        private func attempts(_ arguments: [String], _ tls: TLSFixture) throws -> String {
            let calls: [String] = arguments.map { "\nattempt(\($0))" }
            let command = try tls.cluster.python(Self.program + calls.joined())
            try #require(command.isSuccess, "\(command.errors)\n\(tls.node.logTail)")
            return command.output
        }
    }
}
