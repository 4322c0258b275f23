<?php
// relmq for PDO: send() writes a message, and handle() answers the request of a queue with a function.
// Copy this file into your service. It uses the token in the variable RELMQ_TOKEN.
declare(strict_types=1);

namespace Relmq;

use Generator, JsonException, LogicException, PDO, PDOException, RuntimeException, Throwable;

const DUPLICATE_KEY = 1062;
// A value is NULL, out of range, malformed or too long, or fails a CHECK.
const BAD_DATA = [1048, 1264, 1265, 1292, 1366, 1406, 3140, 3819, 4025];
// The server is full or at a limit, is read-only or not ready, or has ended the session; or the connection is lost.
const UNAVAILABLE = [1021, 1114, 1226, 1047, 1290, 1792, 1836, 3032, 3100, 1053, 1927, 3169, 4031, 2006, 2013, 2055];

final class Message
{
    /** $body is the decoded JSON, with objects as arrays. */
    public function __construct(public string $id, public string $type, public string $key, public mixed $body) {}
}

/** The data is bad. The answer is 422, and relmq parks the message with this reason. */
class Reject extends RuntimeException {}

/** A service is down. The answer is 503, and the message waits. */
class Unavailable extends RuntimeException {}

/** The request lacks the service's token. The answer is 401, and the message waits. */
final class Unauthorized extends Unavailable {}

/**
 * Writes a message, which relmq sends if the transaction commits. To keep the order of a key, lock its row first.
 * With an exchange, $queue is the routing key.
 */
function send(PDO $db, string $queue, string $key, mixed $body, string $type = '', string $exchange = '',
              string $id = ''): void
{
    if (!$db->inTransaction() || $db->getAttribute(PDO::ATTR_ERRMODE) !== PDO::ERRMODE_EXCEPTION) {
        throw new LogicException('send() needs a transaction: call beginTransaction(), and use ERRMODE_EXCEPTION');
    }

    $row = ['exchange' => $exchange, 'routing_key' => $queue, 'business_key' => $key, 'type' => $type,
            'content_type' => 'application/json',
            'payload' => json_encode($body, JSON_THROW_ON_ERROR | JSON_PRESERVE_ZERO_FRACTION)];
    if ($id !== '') {
        $row['msg_id'] = $id;
    }

    $columns = implode(' = ?, ', array_keys($row));
    $db->prepare("INSERT INTO message_outbox SET $columns = ?")->execute(array_values($row));
}

/**
 * Answers the current request, so that $work takes effect once for each message.
 *
 * @param callable(): PDO $connect
 * @param callable(PDO, Message): mixed $work must not commit or roll back
 * @param ?string $token replaces the variable RELMQ_TOKEN
 */
function handle(callable $connect, callable $work, #[\SensitiveParameter] ?string $token = null): void
{
    setStatus(500); // for exit() and fatal errors
    $level = ob_get_level();
    ob_start();

    try {
        checkCaller(trim($token ?? $_SERVER['RELMQ_TOKEN'] ?? (string) getenv('RELMQ_TOKEN')));
        runOnce($connect, $work);
        [$status, $reason] = [200, ''];
    } catch (Throwable $error) {
        [$status, $reason] = [statusOf($error), reasonOf($error)];
        error_log('message ' . ($_SERVER['HTTP_X_RELMQ_ID'] ?? '') . ": $status: $reason"
            . " in {$error->getFile()}:{$error->getLine()}");
    }

    // Any other output would make the JSON unreadable: that of $work, and what PHP has buffered before.
    while (ob_get_level() > $level && ob_end_clean());
    if (ob_get_length()) {
        ob_clean();
    }

    setStatus($status);
    echo json_encode(['verdict' => [200 => 'done', 422 => 'reject'][$status] ?? 'retry',
                      'inbox_id' => $_SERVER['HTTP_X_RELMQ_INBOX_ID'] ?? '', 'reason' => $reason],
                     JSON_INVALID_UTF8_SUBSTITUTE);
    ob_start(fn (): string => '', 1); // discards all later output, such as a destructor's warning
}

/** After any output, PHP has sent the status 200 already. The verdict in the body then keeps a failure a failure. */
function setStatus(int $status): void
{
    if (!headers_sent()) {
        header("HTTP/1.1 $status relmq", true, $status);
        header('Content-Type: application/json');
    }
}

/** Lets only a relmq with the token pass. While the token is renewed, the request has the old and the new one. */
function checkCaller(#[\SensitiveParameter] string $token): void
{
    if ($token === '') {
        throw new Unauthorized('the service has no token: set its variable RELMQ_TOKEN');
    }
    $offered = explode(',', $_SERVER['HTTP_RELMQ_TOKEN'] ?? '');
    if (!array_filter($offered, fn (string $each): bool => hash_equals($token, trim($each)))) {
        throw new Unauthorized("the header Relmq-Token lacks the service's RELMQ_TOKEN: put it into the headers_file");
    }

    // Without the first header, relmq would take any 2xx for done, also PHP's answer to a syntax error.
    foreach (['X-Relmq-Verdict', 'X-Relmq-Inbox', 'X-Relmq-Inbox-Id'] as $name) {
        if (($_SERVER['HTTP_' . strtoupper(strtr($name, '-', '_'))] ?? '') === '') {
            throw new Unavailable("the request lacks $name: give the handler \"verdict\": \"required\","
                . " and let every proxy pass relmq's headers");
        }
    }
}

/** Claims the message, runs $work unless the message is a copy, and commits. On an error it rolls back. */
function runOnce(callable $connect, callable $work): void
{
    $payload = (string) file_get_contents('php://input');
    if (strlen($payload) < (int) ($_SERVER['CONTENT_LENGTH'] ?? 1)) {
        throw new Unavailable('a part of the body is missing: let PHP write its temporary folder,'
            . ' and let no proxy send the body in chunks');
    }

    try {
        $db = $connect();
    } catch (PDOException $error) {
        throw new Unavailable("cannot connect to the database: {$error->getMessage()}");
    }

    inGuardedTransaction($db, function () use ($db, $payload, $work): void {
        try {
            $db->prepare('INSERT INTO message_inbox (consumer, msg_id) VALUES (?, ?)')
                ->execute([$_SERVER['HTTP_X_RELMQ_INBOX'], $_SERVER['HTTP_X_RELMQ_INBOX_ID']]);
        } catch (PDOException $error) {
            if (($error->errorInfo[1] ?? 0) === DUPLICATE_KEY) {
                return;
            }
            throw $error;
        }

        // A deadlock rolls back the claim. If $work ignores that error, the release of the savepoint fails.
        $db->exec('SAVEPOINT relmq_claim');
        $result = $work($db, decode($payload));
        if ($result instanceof Generator || $result === false) {
            throw new LogicException('the function returned false or a generator: do the work in it, or throw');
        }
        $db->setAttribute(PDO::ATTR_ERRMODE, PDO::ERRMODE_EXCEPTION); // $work may have silenced errors
        $db->exec('RELEASE SAVEPOINT relmq_claim');
    });
}

/** Turns autocommit off, because after a deadlock each statement would otherwise commit by itself. */
function inGuardedTransaction(PDO $db, callable $work): void
{
    $restore = function () use (&$db): void {
        [$connection, $db] = [$db, null]; // a second call does nothing
        $connection?->exec('ROLLBACK');
        $connection?->exec('SET autocommit = 1');
    };
    register_shutdown_function($restore); // exit() skips `finally`, and a persistent connection outlives the script

    try {
        $db->setAttribute(PDO::ATTR_ERRMODE, PDO::ERRMODE_EXCEPTION);
        $db->exec('SET autocommit = 0');
        $db->beginTransaction();
        $work();
        $db->commit();
    } finally {
        $restore();
    }
}

function decode(string $payload): Message
{
    $header = fn (string $name): string => rawurldecode($_SERVER["HTTP_X_RELMQ_$name"] ?? '');
    $payload = str_starts_with($payload, "\u{FEFF}") ? substr($payload, 3) : $payload; // a byte order mark
    try {
        $body = json_decode($payload, true, flags: JSON_THROW_ON_ERROR | JSON_BIGINT_AS_STRING);
    } catch (JsonException $error) {
        throw new Reject("cannot decode the body: {$error->getMessage()}");
    }
    return new Message($header('ID'), $header('TYPE'), $header('KEY'), $body);
}

function statusOf(Throwable $error): int
{
    $number = $error instanceof PDOException ? $error->errorInfo[1] ?? 0 : 0;
    return match (true) {
        $error instanceof Unauthorized => 401,
        $error instanceof Reject, in_array($number, BAD_DATA) => 422,
        $error instanceof Unavailable, in_array($number, UNAVAILABLE) => 503,
        default => 500,
    };
}

/** The first line of the error, without its URLs, which may hold a password or a token. */
function reasonOf(Throwable $error): string
{
    [$line] = explode("\n", $error->getMessage());
    if (!$error instanceof Reject && !$error instanceof Unavailable) {
        $line = $error::class . ": $line";
    }
    return substr(preg_replace('~(://|\?[^\s=]+=)\S+~', '$1...', $line), 0, 500);
}
