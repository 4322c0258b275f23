<?php
// relmq for PDO: send() writes a message, and handle() answers the request of a queue with a function.
// Copy this file into your service.
declare(strict_types=1);

namespace Relmq;

use Generator, JsonException, LogicException, PDO, PDOException, RuntimeException, Throwable;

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
 */
function handle(callable $connect, callable $work): void
{
    // PHP would answer 200 after exit(), after any output, and with display_errors after a fatal error.
    $status = 500;
    // The function or a framework may set a status too, so this one is set just before PHP sends the headers.
    header_register_callback(function () use (&$status): void {
        header("HTTP/1.1 $status relmq", true, $status);
    });
    header('Content-Type: text/plain; charset=utf-8');
    $displayedErrors = ini_set('display_errors', '0');
    $reason = 'the script ended inside the handler: see the log of PHP';
    ob_start(function (string $output, int $phase) use (&$reason): string {
        return $phase & PHP_OUTPUT_HANDLER_FINAL ? $reason : '';
    });

    try {
        // PHP's warning about a body above post_max_size would send the status 200 before this script starts.
        if ($displayedErrors && filter_var(ini_get('display_startup_errors'), FILTER_VALIDATE_BOOL)) {
            throw new LogicException('PHP could answer 200 to a failure: set display_startup_errors=0 in php.ini');
        }
        runOnce($connect, $work);
        [$status, $reason] = [204, ''];
    } catch (Throwable $error) {
        [$status, $reason] = [statusOf($error), reasonOf($error)];
        error_log('message ' . ($_SERVER['HTTP_X_RELMQ_ID'] ?? '') . ": $status: $reason"
            . " in {$error->getFile()}:{$error->getLine()}");
    }

    ob_end_flush();
}

/** Claims the message, runs $work unless the message is a copy, and commits. On an error it rolls back. */
function runOnce(callable $connect, callable $work): void
{
    $ids = [$_SERVER['HTTP_X_RELMQ_INBOX'] ?? '', $_SERVER['HTTP_X_RELMQ_INBOX_ID'] ?? ''];
    if (in_array('', $ids, true)) {
        throw new LogicException('the request lacks X-Relmq-Inbox or X-Relmq-Inbox-Id:'
            . ' let every proxy pass these headers');
    }

    try {
        $db = $connect();
    } catch (PDOException $error) {
        throw new Unavailable("cannot connect to the database: {$error->getMessage()}");
    }

    inGuardedTransaction($db, function () use ($db, $ids, $work): void {
        $claim = $db->prepare('INSERT INTO message_inbox (consumer, msg_id) VALUES (?, ?)
                               ON DUPLICATE KEY UPDATE attempts = attempts + 1');
        $claim->execute($ids);
        if ($claim->rowCount() === 1) {
            // A deadlock rolls back the claim. If $work ignores that error, the release of the savepoint fails.
            $db->exec('SAVEPOINT relmq_claim');
            $result = $work($db, decode());
            if ($result instanceof Generator || $result === false) {
                throw new LogicException('the function returned false or a generator: do the work in it, or throw');
            }
            $db->exec('RELEASE SAVEPOINT relmq_claim');
        }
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

function decode(): Message
{
    $header = fn (string $name): string => rawurldecode($_SERVER["HTTP_X_RELMQ_$name"] ?? '');
    try {
        $body = json_decode(file_get_contents('php://input'), true,
                            flags: JSON_THROW_ON_ERROR | JSON_BIGINT_AS_STRING);
    } catch (JsonException $error) {
        throw new Reject("cannot decode the body: {$error->getMessage()}");
    }
    return new Message($header('ID'), $header('TYPE'), $header('KEY'), $body);
}

function statusOf(Throwable $error): int
{
    $number = $error instanceof PDOException ? $error->errorInfo[1] ?? 0 : 0;
    return match (true) {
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
