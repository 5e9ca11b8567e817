/// The routes for key-value buckets and object stores.
package struct BucketAPI: Sendable {
    private static let listing = [
        RouteParameter("filter", .text, "Lists only the names that match."),
        RouteParameter("offset", .unsigned, "The number of entries to skip."),
        RouteParameter("limit", .unsigned, "From 1 to 100 entries. The default is 25."),
        RouteParameter(
            "sort",
            .choice(["name", "time", "size", "content"]),
            "The field to sort by."
        ),
        RouteParameter(
            "order",
            .choice(["ascending", "descending"]),
            "The direction of the sort."
        ),
    ]

    package let list = Route<NoBody, BucketList>(
        .get,
        "/api/buckets",
        "Lists the key-value buckets, and then the object buckets.",
        access: .readAccount,
        options: .paged
    )
    package let createKeyValue = Route<BucketRequest, Done>(
        .post,
        "/api/kv",
        "Creates a key-value bucket.",
        access: .manage
    )
    package let updateKeyValue = Route<BucketRequest, Done>(
        .patch,
        "/api/kv/{name}",
        "Changes a key-value bucket's settings.",
        access: .manage,
        query: RouteParameter.confirmation,
        example: #"{"history":10}"#,
        edit: "BucketEdit"
    )
    package let deleteKeyValue = Route<NoBody, Done>(
        .delete,
        "/api/kv/{name}",
        "Deletes a key-value bucket.",
        access: .manage
    )
    package let keys = Route<NoBody, KeyPage>(
        .get,
        "/api/kv/{name}",
        "Lists a bucket's keys.",
        access: .readAccount,
        query: BucketAPI.listing
    )
    package let key = Route<NoBody, KeyRevision>(
        .get,
        "/api/kv/{name}/{key}",
        "Returns a key's latest revision.",
        access: .readAccount
    )
    package let history = Route<NoBody, KeyHistory>(
        .get,
        "/api/kv/{name}/{key}/history",
        "Lists a key's revisions.",
        access: .readAccount
    )
    package let value = Route<NoBody, RawBody>(
        .get,
        "/api/kv/{name}/{key}/value",
        "Returns a key's value as a file.",
        access: .export,
        query: [RouteParameter("revision", .unsigned, "The revision. The default is the latest.")]
    )
    package let put = Route<KeyPut, KeyReceipt>(
        .post,
        "/api/kv/{name}/{key}",
        "Sets a key's value.",
        access: .write
    )
    package let deleteKey = Route<NoBody, KeyReceipt>(
        .delete,
        "/api/kv/{name}/{key}",
        "Deletes a key.",
        access: .write
    )
    package let createObjectStore = Route<BucketRequest, Done>(
        .post,
        "/api/objects",
        "Creates an object bucket.",
        access: .manage,
        example: #"{"name":"files"}"#
    )
    package let updateObjectStore = Route<BucketRequest, Done>(
        .patch,
        "/api/objects/{name}",
        "Changes an object bucket's settings.",
        access: .manage,
        query: RouteParameter.confirmation,
        example: #"{"ttl":"24h"}"#,
        edit: "BucketEdit"
    )
    package let deleteObjectStore = Route<NoBody, Done>(
        .delete,
        "/api/objects/{name}",
        "Deletes an object bucket.",
        access: .manage
    )
    package let objects = Route<NoBody, ObjectPage>(
        .get,
        "/api/objects/{name}",
        "Lists a bucket's objects.",
        access: .readAccount,
        query: BucketAPI.listing
    )
    package let download = Route<NoBody, RawBody>(
        .get,
        "/api/objects/{name}/{object}",
        "Returns an object as a file.",
        access: .export
    )
    package let upload = Route<RawBody, UploadReceipt>(
        .put,
        "/api/objects/{name}/{object}",
        "Stores the request's body as an object.",
        access: .manage,
        query: [RouteParameter("description", .text, "A description of the object.")]
    )
    package let deleteObject = Route<NoBody, Done>(
        .delete,
        "/api/objects/{name}/{object}",
        "Deletes an object.",
        access: .manage
    )
}
