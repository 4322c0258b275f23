<?php
// A shop with PDO.
declare(strict_types=1);

require __DIR__ . '/relmq.php';

function connect(): PDO
{
    $dsn = 'mysql:host=127.0.0.1;charset=utf8mb4;port=' . getenv('DB_PORT') . ';dbname=' . getenv('DB_NAME');
    return new PDO($dsn, getenv('DB_USER'), getenv('DB_PASSWORD'), [PDO::ATTR_TIMEOUT => 5]);
}

function setPrice(PDO $db, array $price): int
{
    $db->beginTransaction(); // PDO rolls back if the script ends before the commit
    $lock = $db->prepare('SELECT 1 FROM products WHERE item = ? FOR UPDATE'); // the lock comes before the message
    $lock->execute([$price['item']]);
    if (!$lock->fetchAll()) {
        return 404;
    }

    $db->prepare('UPDATE products SET cents = ? WHERE item = ?')->execute([$price['cents'], $price['item']]);
    Relmq\send($db, 'prices', $price['item'], $price, type: 'price.changed');
    $db->commit();
    return 204;
}

function onPrice(PDO $db, Relmq\Message $message): void
{
    $item = $message->body['item'] ?? null;
    $cents = $message->body['cents'] ?? null;
    if (!is_string($item) || !is_int($cents) || $cents <= 0) {
        throw new Relmq\Reject('a price needs an item and cents above 0');
    }

    $db->prepare('INSERT INTO price_history (item, cents) VALUES (?, ?)')->execute([$item, $cents]);
    Relmq\send($db, 'announcements', $message->key, $message->body);
}

if ($_SERVER['REQUEST_URI'] === '/messages/prices') {
    Relmq\handle(connect(...), onPrice(...));
} elseif ($_SERVER['REQUEST_URI'] === '/prices') {
    http_response_code(500); // with display_errors, PHP would answer 200 to an uncaught exception
    $price = json_decode(file_get_contents('php://input'), true, flags: JSON_THROW_ON_ERROR);
    http_response_code(setPrice(connect(), $price));
} else {
    http_response_code(404);
}
