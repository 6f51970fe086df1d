/* The library's limits. */
#ifndef XATMI_BOUNDS_H
#define XATMI_BOUNDS_H

enum {
    /* Bytes of a buffer: lengths in the UBF calls are signed 32-bit integers. */
    BUFFER_BYTES = 0x7ffffff8,
    /* Bytes of a typed buffer at least. Programs count on the minimum of other implementations. */
    SMALLEST_BUFFER_BYTES = 1024,
    /* Free bytes in a received fielded buffer, since services add their results to the request. */
    SPARE_FIELD_BYTES = 4096,
    /* Characters of a field's name, and bytes of a line of a field table. */
    FIELD_NAME_CHARACTERS = 254,
    TABLE_LINE_BYTES = 65536,
    /* Characters of a number as text: those of the longest double with an exponent. Programs size
     * the target of Fgets32 by it. */
    NUMBER_CHARACTERS = 24,
    /* Levels of a JSON buffer: a message has 64, and wraps the buffer in a few. */
    JSON_DEPTH = 56,
    /* Bytes of the cause that tpstrerror and Fstrerror32 report. */
    CAUSE_BYTES = 512,
    /* Seconds of the blocking timeout, unless XATMI_TIMEOUT or the program sets it. */
    DEFAULT_TIMEOUT_S = 60,
    /* Seconds of the cluster's longest call and transaction. */
    LONGEST_S = 3600,
    /* Outstanding replies, and open conversations, of one context. */
    DESCRIPTORS = 2048,
    CONVERSATIONS = 64,
    /* Contexts with an id in one process. Each takes up to 100 kB. */
    CONTEXTS = 4096,
    /* Milliseconds that tpgetrply waits before it lets other threads use a shared context. */
    TURN_MS = 5,
    /* Services that a thread remembers to exist. Others cost tpacall a round trip. */
    KNOWN_SERVICES = 1024,
    /* Milliseconds between attempts of a call while the service's queue is full. */
    FULL_QUEUE_PAUSE_MS = 20,
    /* Milliseconds at least for the node to accept a TPNOREPLY call, which it does at once. After a
     * timeout, the program would not know whether the call will run. */
    ACCEPT_MS = 2000,
    /* Jobs that a search by id reads in one request, and milliseconds between searches. */
    SEARCHED_AT_ONCE = 200,
    SEARCH_PAUSE_MS = 100,
    /* Forwards within one server in a transaction, to end a cycle. */
    LOCAL_FORWARDS = 16,
    /* Bytes of a conversation's message: in one chunk of at most 64 KiB, in each part of a longer
     * one before base64, and in all. */
    WHOLE_MESSAGE_BYTES = 60000,
    PART_BYTES = 45000,
    MESSAGE_BYTES = 4194304,
    /* Bytes of the JSON that an error carries. Nodes drop details of over 4,096 characters. */
    FAILURE_BYTES = 3500,
    /* Bytes of an event expression or filter, as in other implementations. */
    EXPRESSION_BYTES = 255,
    /* Asynchronous calls that a node sends to one service at once. It holds back the rest. */
    QUEUED_CALLS = 256,
    /* Bytes of a name that Enduro/X's tpadvertise accepts. */
    ENDUROX_NAME_BYTES = 30,
    /* Bytes of an expression and its filter that fit, as base64, in the 128 of a group's name. */
    SHOWN_CONDITION_BYTES = 71,
    GROUP_BYTES = 128,
    /* Requests past their deadline that other threads still hold, each with its buffer. */
    LATE_REQUESTS = 1024,
    /* Branches that one xa_recover asks for. */
    RECOVERED_AT_ONCE = 64,
};

#endif
