// relmq for knex, mysql2 and Express: send() writes a message, and handler() turns a function into a queue's route.
// Copy this file into your service. It uses the token in the variable RELMQ_TOKEN.
import { hash, timingSafeEqual } from "node:crypto";
import { unescape } from "node:querystring";
import { buffer } from "node:stream/consumers";
import { types } from "node:util";
import type { Request, RequestHandler } from "express";
import type { Knex } from "knex";

const DUPLICATE_KEY = 1062;
// A value is NULL, out of range, malformed or too long, or fails a CHECK.
const BAD_DATA = [1048, 1264, 1265, 1292, 1366, 1406, 3140, 3819, 4025];
// The server is full or at a limit, is read-only or not ready, or has ended the session.
const UNAVAILABLE = [1021, 1114, 1226, 1047, 1290, 1792, 1836, 3032, 3100, 1053, 1927, 3169, 4031];

/** `body` is the decoded JSON. Nothing has checked its shape. */
export type Message = { id: string; type: string; key: string; body: any };

/** The data is bad. The answer is 422, and relmq parks the message with this reason. */
export class Reject extends Error {}

/** A service is down. The answer is 503, and the message waits. */
export class Unavailable extends Error {}

/** The request lacks the service's token. The answer is 401, and the message waits. */
class Unauthorized extends Error {}

type Work = (trx: Knex.Transaction, message: Message) => Promise<unknown>;
type DriverError = Error & { errno?: number; sqlMessage?: string; fatal?: boolean; code?: string };

/**
 * Writes a message, which relmq sends if `trx` commits. To keep the order of a key, lock its row first.
 * With an exchange, `queue` is the routing key.
 */
export async function send(trx: Knex.Transaction, queue: string, key: string, body: unknown,
                           { type = "", exchange = "", id = "" } = {}): Promise<void> {
  if (!trx.isTransaction) throw new Error("send() needs a transaction: give it the trx of db.transaction()");
  if (key === undefined) throw new TypeError('send() got no key: give "" if the order does not matter');

  await trx("message_outbox").insert({
    exchange, routing_key: queue, business_key: key, type, msg_id: id || trx.raw("DEFAULT"),
    content_type: "application/json", payload: Buffer.from(JSON.stringify(body, refuseLoss)),
  });
}

/** JSON.stringify() would write NaN as null, and a Promise, a Map or a Set as {}. */
function refuseLoss(name: string, value: unknown): unknown {
  const isLost = typeof value === "number" ? !Number.isFinite(value)
                                           : [Promise, Map, Set].some((kind) => value instanceof kind);
  if (isLost) throw new TypeError(`send() cannot write ${name || "the body"} as JSON: it is ${value}`);
  return value;
}

/** Returns a route on which `work` takes effect once for each message. `work` must not commit or roll back. */
export function handler(db: Knex, work: Work): RequestHandler {
  return async (req, res) => {
    const answer = (status: number, verdict: string, reason = "") =>
      res.status(status).json({ verdict, inbox_id: req.get("X-Relmq-Inbox-Id") ?? "", reason });

    try {
      checkCaller(req);
      await runOnce(db, req, work);
      answer(200, "done");
    } catch (thrown) {
      const error = thrown instanceof Error ? thrown : new Error(String(thrown));
      const status = statusOf(error), reason = reasonOf(error);
      console.error("message %j: %d: %s", req.get("X-Relmq-Id"), status, status === 500 ? error.stack : reason);
      answer(status, status === 422 ? "reject" : "retry", reason);
    }
  };
}

/** Lets only a relmq with the token pass. While the token is renewed, the request has the old and the new one. */
function checkCaller(req: Request): void {
  const token = process.env.RELMQ_TOKEN?.trim();
  if (!token) throw new Unauthorized("the service has no token: set its variable RELMQ_TOKEN");
  const digest = (text: string) => hash("sha256", text, "buffer"); // timingSafeEqual() needs equal lengths
  const offered = req.get("Relmq-Token")?.split(",") ?? [];
  if (!offered.some((each) => timingSafeEqual(digest(each.trim()), digest(token)))) {
    throw new Unauthorized("the header Relmq-Token lacks the service's RELMQ_TOKEN: put it into the headers_file");
  }

  // Without the first header, relmq would take any 2xx for done, also one that does not come from this file.
  const missing = ["X-Relmq-Verdict", "X-Relmq-Inbox", "X-Relmq-Inbox-Id"].find((name) => !req.get(name));
  if (missing) {
    throw new Unavailable(
      `the request lacks ${missing}: give the handler "verdict": "required", and let every proxy pass relmq's headers`);
  }
}

/** Claims the message, runs `work` unless the message is a copy, and commits. On an error it rolls back. */
async function runOnce(db: Knex, req: Request, work: Work): Promise<void> {
  // A parser in front would answer 413 to a large message, which would never take effect.
  if (req.readableEnded) throw new Error("a body parser has read the request: add this route before express.json()");
  const payload = await buffer(req);

  await inGuardedTransaction(db, async (trx) => {
    try {
      await trx.raw("INSERT INTO message_inbox (consumer, msg_id) VALUES (?, ?)",
                    [req.get("X-Relmq-Inbox")!, req.get("X-Relmq-Inbox-Id")!]);
    } catch (error) {
      if ((error as DriverError).errno === DUPLICATE_KEY) return;
      throw error;
    }

    // A deadlock rolls back the claim. If `work` ignores that error, the release of the savepoint fails.
    await trx.raw("SAVEPOINT relmq_claim");
    await call(work, trx, decode(req, payload));
    await trx.raw("RELEASE SAVEPOINT relmq_claim");
  });
}

/** After trx.commit(), knex would report a success whatever `work` does next. */
async function call(work: Work, trx: Knex.Transaction, message: Message): Promise<void> {
  const { commit } = trx;
  trx.commit = () => { throw new Error("the function must not commit: remove its trx.commit()"); };
  const result = await work(trx, message);
  const results = await Promise.all([result].flat()); // the queries of a returned items.map() run only when awaited
  if (result === false || isUnfinished(results)) {
    throw new TypeError("the function returned false, an error, a generator or queries: await the work, or throw");
  }
  trx.commit = commit;
}

/** Whether the value holds an error, or work that has not run. The result of a query holds neither. */
function isUnfinished(value: any, seen = new Set<unknown>()): boolean {
  if (!value || seen.has(value)) return false;
  if (value instanceof Error || types.isGeneratorObject(value) || typeof value.then === "function") return true;

  seen.add(value);
  const hasMembers = Array.isArray(value) || value.constructor === Object;
  return hasMembers && Object.values(value).some((member) => isUnfinished(member, seen));
}

/** Turns autocommit off, because after a deadlock each statement would otherwise commit by itself. */
async function inGuardedTransaction(db: Knex, work: (trx: Knex.Transaction) => Promise<void>): Promise<void> {
  const connection = await db.client.acquireConnection().catch((error: DriverError) => {
    throw new Unavailable(`cannot connect to the database: ${error.message || error.code}`);
  });

  try {
    await db.raw("SET autocommit = 0").connection(connection);
    await db.transaction(work, { connection, doNotRejectOnRollback: false });
    await db.raw("SET autocommit = 1").connection(connection);
  } catch (error) {
    connection.destroy(); // its autocommit is off, and its server may no longer be the primary
    throw error;
  } finally {
    await db.client.releaseConnection(connection);
  }
}

function decode(req: Request, payload: Buffer): Message {
  const header = (name: string) => unescape(req.get(`X-Relmq-${name}`) ?? "");
  try {
    const body = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(payload), refuseRounding);
    return { id: header("Id"), type: header("Type"), key: header("Key"), body };
  } catch (error) {
    throw new Reject(`cannot decode the body: ${error}`);
  }
}

/** JSON.parse() rounds an integer above 2^53, so a 64-bit id would name another row. */
function refuseRounding(name: string, value: unknown, context?: { source?: string }): unknown {
  const isFloat = /[.e]/i.test(context?.source ?? ""); // such as 6.02e23
  if (Number.isInteger(value) && !Number.isSafeInteger(value) && !isFloat) {
    throw new RangeError(`the number in "${name}" is too large for JavaScript: send it as a string`);
  }
  return value;
}

function statusOf(error: DriverError): number {
  if (error instanceof Unauthorized) return 401;
  if (error instanceof Reject || BAD_DATA.includes(error.errno ?? 0)) return 422;
  if (error instanceof Unavailable || error.fatal || UNAVAILABLE.includes(error.errno ?? 0)) return 503;
  return 500;
}

/** The first line of the error, without the statement, its values and URLs, any of which may hold a secret. */
function reasonOf(error: DriverError): string {
  // knex begins the message of a driver's error with the statement.
  if (error.fatal) return `lost the connection to the database: ${error.sqlMessage ?? error.code ?? "it is closed"}`;

  const [line] = (error.sqlMessage || error.message || error.name).split("\n");
  return line.replace(/(:\/\/|\?[^\s=]+=)\S+/g, "$1...").slice(0, 500).toWellFormed();
}
