import HTTPTypes
import Hummingbird
import NIOCore
import WiberBase

extension Response {
    /// A file that a browser saves and never displays, because its contents may be hostile HTML.
    ///
    /// The length is only in the header, so ``ResponseBudget`` does not count a streamed body.
    static func attachment(named name: String, length: UInt64, _ body: ResponseBody) -> Response {
        let file = name.utf8.split(separator: UInt8(ascii: "/")).last.map { Array($0) } ?? []
        let encoded = file.map { byte in
            let character = Character(Unicode.Scalar(byte))
            let isPlain = character.isLetter || character.isNumber || "-_.".contains(character)
            return byte < 128 && isPlain
                ? String(character) : (byte < 16 ? "%0" : "%") + String(byte, radix: 16)
        }
        return Response(
            status: .ok,
            headers: [
                .contentType: "application/octet-stream", .contentLength: "\(length)",
                .contentDisposition: "attachment; filename*=UTF-8''" + encoded.joined(),
            ],
            body: body
        )
    }

    /// A file whose contents are in memory.
    static func attachment(named name: String, _ bytes: [UInt8]) -> Response {
        let body = ResponseBody(byteBuffer: ByteBuffer(bytes: bytes))
        return attachment(named: name, length: UInt64(bytes.count), body)
    }

    /// The refusal of an upload whose end could not be told from a lost connection.
    static var withoutLength: Response {
        .failure(
            .badArguments,
            "Send the object's size as Content-Length.",
            status: .lengthRequired
        )
    }
}
