/// The errors in the responses of another server.
extension APIError {
    /// A response is not what its request should get.
    public static let malformedResponse = APIError(502, 0, "the response is malformed")
    /// A message in a response has a subject or headers of more than 64 KiB.
    public static let oversizedResponse =
        APIError(502, 10_054, "the subject or the headers of a message exceed 64 KiB")
}

extension FieldTable {
    /// Reads another server's response, and throws the error that it has.
    func decode(response: [UInt8]) throws(APIError) -> Root {
        guard let root = try? decode(response) else { throw .malformedResponse }
        if let error = APIError(response: response) { throw error }
        return root
    }
}
