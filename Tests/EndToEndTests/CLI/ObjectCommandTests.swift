import Foundation
import Testing

extension EndToEnd {
    @Suite("wiber object")
    struct ObjectCommandTests {
        /// Starts a node with the bucket `b`, whose object `f` has three chunks and equals the file.
        private func start() throws -> Cluster {
            let cluster = try Cluster.started(nodes: 1)
            try cluster.succeed(
                "head -c 300000 /dev/urandom > f; wiber object add b; wiber object put b f"
            )
            return cluster
        }

        /// The number of chunks and descriptions in the bucket.
        private func messages(_ cluster: Cluster) throws -> Int {
            try cluster.nodes[0].topic("OBJ_b").messages
        }

        @Test func `replacing and deleting an object frees its chunks`() throws {
            let cluster = try start()
            #expect(try messages(cluster) == 4)
            for command in ["put b f", "get b f", "del b f", "del b", "seal b"] {
                try cluster.expectFailure("wiber object " + command, saying: "add --yes")
            }
            try cluster.succeed(
                """
                wiber object put b f --chunk-size 200000 -H Kind:test --yes
                wiber object info b f | grep $(sha256sum < f | cut -c -64)
                wiber object info b f | grep 'Kind: test'
                wiber object get b f -O - | cmp - f
                """
            )
            #expect(try messages(cluster) == 3)
            try cluster.succeed(
                """
                wiber object del b f --yes
                wiber object put b --name ../../empty < /dev/null
                mkdir out; wiber object get b ../../empty -O out; cmp out/empty /dev/null
                wiber object watch b --count 2 | grep 'delete  f'
                wiber object seal b --yes
                """
            )
            #expect(try messages(cluster) == 2)
            #expect(try cluster.succeed("wiber object ls b --names") == "../../empty\n")
            try cluster.expectFailure("wiber object get b f -O g", saying: "(NO_OBJECT)")
            try cluster.expectFailure("wiber object put b f --json", saying: #""code":"SEALED""#)
        }

        @Test func `a refused or interrupted upload leaves the old object and no chunks`() throws {
            let cluster = try start()
            let pipe = cluster.folder.appending(path: "pipe").path
            try cluster.succeed("mkfifo pipe")
            let writer = try #require(FileHandle(forUpdatingAtPath: pipe))
            let upload = try cluster.nodes[0].begin(
                "object",
                "put",
                "b",
                pipe,
                "--name",
                "f",
                "--chunk-size",
                "100",
                "--yes"
            )
            try writer.write(contentsOf: Data(count: 250))
            try eventually("two chunks are stored") { try messages(cluster) == 6 }
            #expect(try upload.process.end(SIGTERM) == .code(1))
            #expect(upload.errors.contains("Interrupted"), "\(upload.errors)")
            #expect(try messages(cluster) == 4)

            try cluster.succeed("wiber object edit b --max-bucket-size 1MiB --yes")
            try cluster.expectFailure(
                "head -c 6000000 /dev/zero | wiber object put b --name f --yes",
                saying: "(FULL)"
            )
            #expect(try messages(cluster) == 4)
            try cluster.succeed("wiber object get b f -O - | cmp - f")
        }

        @Test func `a damaged object does not replace the output file`() throws {
            let cluster = try start()
            try cluster.succeed(
                """
                mkdir out; echo old > out/f
                wiber topic rmm OBJ_b 3 --yes
                """
            )
            let get = "wiber object get b f -O out --yes"
            try cluster.expectFailure(get, saying: "has 262144 bytes instead of 300000")
            try cluster.succeed(
                """
                id=$(wiber object info b f --json | grep -oP '"nuid":"\\K\\w+')
                wiber pub '$O.b.C.'$id "$(head -c 37856 /dev/zero | tr '\\0' x)"
                """
            )
            try cluster.expectFailure(get, saying: "digest is wrong")
            #expect(try cluster.succeed("ls -A out; cat out/f") == "f\nold\n")
        }

        @Test func `a description with a wildcard cannot delete the chunks of other objects`()
            throws
        {
            let cluster = try start()
            try cluster.succeed(
                """
                wiber pub '$O.b.M.Zw==' '{"name":"g","nuid":">","size":1}'
                wiber object del b g --yes
                wiber object get b f -O - | cmp - f
                """
            )
        }

        @Test func `a terminal shows the progress`() throws {
            let cluster = try start()
            let pipe = cluster.folder.appending(path: "pipe").path
            try cluster.succeed("mkfifo pipe")
            let writer = try #require(FileHandle(forUpdatingAtPath: pipe))
            let terminal = try PseudoTerminal(
                ["object", "put", "b", pipe, "--name", "g"] + cluster.nodes[0].serverOption
            )
            try writer.write(contentsOf: Data(count: 2_048))
            try terminal.waitFor("\r2 KiB, ")
            try terminal.process.end(SIGTERM)
        }

        @Test func `a download continues when its node and the leader die`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try cluster.succeed(
                """
                head -c 6000000 /dev/urandom > f
                wiber object add b --replicas 3; wiber object put b f
                """
            )
            let leader = try cluster.leader(of: "OBJ_b")
            let process = try #require(leader.process)
            try cluster.succeed(
                """
                wiber object get b f -O - --server 127.0.0.1:\(leader.port),$WIBER_SERVER |
                    { head -c 200000; kill -9 \(process.pid); cat; } | cmp - f
                """
            )
        }

        @Test func `the commands and nats-py share buckets on nats-server`() throws {
            let cluster = try Cluster(nodes: 1)
            let settings = "jetstream { store_dir: \"\(cluster.folder.path)/js\" }"
            let server = try ReferenceServer(in: cluster.folder, configuration: settings)
            let written = try cluster.python(
                """
                import asyncio, nats
                async def main():
                    jetstream = (await nats.connect("127.0.0.1:\(server.port)")).jetstream()
                    await (await jetstream.create_key_value(bucket="b")).put("k", b"v")
                    await (await jetstream.create_object_store("b")).put("ü?", bytes(200000))
                asyncio.run(main())
                """
            )
            try #require(written.isSuccess, "\(written)")
            let output = try cluster.succeed(
                """
                export WIBER_SERVER=127.0.0.1:\(server.port)
                wiber object get b 'ü?' -O - | wiber object put b --name copy > /dev/null
                wiber object get b copy -O - | cmp - <(head -c 200000 /dev/zero)
                wiber kv update b k w 1 > /dev/null
                wiber object ls b --names; wiber kv ls b --names; wiber kv get b k --raw
                """
            )
            #expect(output == "copy\nü?\nk\nw")
            withExtendedLifetime(server) {}
        }
    }
}
