/// Generates names that no other client uses.
enum UniqueID {
    private static let letters = Array(
        "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz".utf8
    )

    /// Returns 22 random letters and digits.
    static func make() -> String {
        var generator = SystemRandomNumberGenerator()
        var number: UInt128 = generator.next()
        let name = (0..<22).map { _ in
            defer { number /= 62 }
            return letters[Int(number % 62)]
        }
        return String(decoding: name, as: UTF8.self)
    }
}
