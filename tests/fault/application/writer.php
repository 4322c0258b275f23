<?php
/* writer.php NAME PER_SECOND - the same as writer.py, through PHP's own client of the database. */
const STREAMS = 1000, MOST = 20, ROLLED_BACK_ONE_IN = 20;

mysqli_report(MYSQLI_REPORT_ERROR | MYSQLI_REPORT_STRICT);
mt_srand((int) getenv('FAULT_SEED'));

function connect(): mysqli
{
    $db = mysqli_init();
    $db->options(MYSQLI_OPT_CONNECT_TIMEOUT, 3);
    $db->options(MYSQLI_OPT_READ_TIMEOUT, 8);
    $db->real_connect('127.0.0.1', getenv('RELMQ_MYSQL_USER'), getenv('RELMQ_MYSQL_PASSWORD'),
        getenv('RELMQ_MYSQL_DATABASE'), (int) getenv('RELMQ_MYSQL_PORT'));
    $db->set_charset('utf8mb4');
    $db->query('SET innodb_lock_wait_timeout = 5');
    return $db;
}

function choose_word(): string
{
    $n = mt_rand(0, 999);
    return $n < 5 ? 'late' : ($n < 6 ? 'parks' : '');
}

/* Writes some messages of one stream in one transaction. Returns their count. */
function write(mysqli $db, string $name, float $per_second): int
{
    $stream = mt_rand(0, STREAMS - 1);
    $count = mt_rand(1, max(MOST, (int) ($per_second / 15)));
    $queue = $stream < STREAMS / 2 ? 'orders' : 'documents';
    $db->begin_transaction();
    $first = (int) $db->query("SELECT next_seq FROM streams WHERE stream = $stream FOR UPDATE")->fetch_row()[0];
    $db->query("UPDATE streams SET next_seq = next_seq + $count WHERE stream = $stream");
    $rows = $messages = [];
    for ($seq = $first; $seq < $first + $count; $seq++) {
        $word = choose_word();
        array_push($rows, $stream, $seq, $word, $name);
        $payload = json_encode(['stream' => $stream, 'seq' => $seq, 'request' => "$stream:$seq"]);
        array_push($messages, $queue, "stream-$stream", $word, $payload);
    }
    $places = implode(', ', array_fill(0, $count, '(?, ?, ?, ?)'));
    $db->execute_query("INSERT INTO written (stream, seq, says, writer) VALUES $places", $rows);
    $db->execute_query("INSERT INTO message_outbox (routing_key, business_key, type, payload) VALUES $places",
        $messages);
    if (mt_rand(1, ROLLED_BACK_ONE_IN) == 1) {
        $db->rollback();
        return 0;
    }
    $db->commit();
    return $count;
}

$db = null;
while (true) {
    try {
        $begun = microtime(true);
        $db ??= connect();
        $count = write($db, $argv[1], (float) $argv[2]);
        usleep((int) max(0, 1e6 * ($count / (float) $argv[2] - (microtime(true) - $begun))));
    } catch (mysqli_sql_exception $error) {
        /* The transaction may have committed or not: the checker learns that from the tables. */
        echo $error->getMessage(), "\n";
        $db = null;
        usleep(200000);
    }
}
