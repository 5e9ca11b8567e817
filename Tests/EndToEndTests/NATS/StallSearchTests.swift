import Testing

extension EndToEnd {
    @Suite("The search for stalls")
    struct StallSearchTests {
        /// One trial for each protocol keeps the script working.
        ///
        /// Only `./dev fuzz stalls` judges times.
        @Test func `a node survives the first trials`() throws {
            let command = try Command.run(
                Python.script("wibertests.stalls.search") + [
                    "--seconds=0", "--seed=1", "--limit=inf",
                ],
                environment: ["WIBER_BINARY": try Settings.binary()],
                within: .seconds(180)
            )
            #expect(command.isSuccess, "\(command.output)\(command.errors)")
        }
    }
}
