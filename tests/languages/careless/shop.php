<?php
// A service whose handler makes the mistake that the message's type names. See ../README.md.
require __DIR__ . '/relmq.php';

function connect(): PDO
{
    $dsn = 'mysql:host=127.0.0.1;charset=utf8mb4;port=' . getenv('DB_PORT') . ';dbname=' . getenv('DB_NAME');
    return new PDO($dsn, getenv('DB_USER'), getenv('DB_PASSWORD'), [PDO::ATTR_PERSISTENT => true]);
}

function onMessage(PDO $db, Relmq\Message $message): mixed
{
    echo "output, and a warning: $undefined";
    if ($message->type === 'ignores an error') {
        try {
            $db->prepare('UPDATE products SET cents = 1 WHERE item = ?')->execute([$message->key]);
        } catch (PDOException) {
        }
    }
    $db->prepare('INSERT INTO price_history (item, cents) VALUES (?, 1)')->execute([$message->key]);

    return match ($message->type) {
        'throws' => throw new Error($message->body),
        'needs a service' => throw new Relmq\Unavailable('the bank is down'),
        'rolls back' => $db->rollBack(),
        'returns a failure' => false,
        'silences errors and rolls back' => [$db->setAttribute(PDO::ATTR_ERRMODE, PDO::ERRMODE_SILENT),
            $db->rollBack(), $db->beginTransaction()],
        'exits' => exit(),
        'exits with 200' => [http_response_code(200), exit()],
        'sets 200 and throws' => [header('HTTP/1.1 200 OK'), throw new Error('too late')],
        'runs out of memory' => ini_set('memory_limit', '16M') && str_repeat('x', 1 << 25),
        'sends 100% +' => Relmq\send($db, 'route', $message->key, $message->body, $message->type, 'events',
            $message->id),
        default => null,
    };
}

if ($_SERVER['REQUEST_URI'] === '/outside') {
    http_response_code(500);
    Relmq\send(connect(), 'route', 'outside', 1);
    http_response_code(204);
} elseif ($_SERVER['REQUEST_URI'] === '/plain') {
    connect()->exec("INSERT INTO price_history (item, cents) VALUES ('plain', 1)");
} else {
    if ($_SERVER['REQUEST_URI'] === '/buffered') {
        ob_start();
        echo 'a notice';
    }
    Relmq\handle(connect(...), onMessage(...));
    if ($_SERVER['REQUEST_URI'] === '/noisy') {
        echo 'a footer';
        $noisy = new class { public function __destruct() { echo "a warning: $undefined"; } };
    }
}
