/// Generates names that no other client uses.
enum UniqueID {
    private static let letters = Array(
        "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz".utf8
    )

    /// Returns 22 random letters and digits.
    static func make() -> String {
        var generator = SystemRandomNumberGenerator()
        return String(unsafeUninitializedCapacity: 22) { name in
            // Dividing one number of 128 bits would be much slower.
            var number: UInt64 = 0
            for index in 0..<22 {
                if index.isMultiple(of: 11) { number = generator.next() }
                name[index] = letters[Int(number % 62)]
                number /= 62
            }
            return 22
        }
    }
}
