// A service whose handler makes the mistake that the message's type names. See ../README.md.
import express from "express";
import knex, { type Knex } from "knex";
import { handler, send, Unavailable } from "./relmq.ts";

const { PORT, DB_PORT, DB_NAME, DB_USER, DB_PASSWORD } = process.env;
const db = knex({
  client: "mysql2",
  connection: { host: "127.0.0.1", port: Number(DB_PORT), database: DB_NAME, user: DB_USER, password: DB_PASSWORD },
  // As a hook that renames members would do.
  postProcessResponse: (result) => result?.[0]?.affectedRows ? [{ affected_rows: result[0].affectedRows }] : result,
});

const onMessage = handler(db, async (trx, { id, type, key, body }) => {
  if (type === "ignores an error") await trx("products").where({ item: key }).update({ cents: 1 }).catch(() => {});
  await trx("price_history").insert({ item: key, cents: 1 });

  if (type === "throws") throw body;
  if (type === "needs a service") throw new Unavailable("the bank is down");
  if (type === "sends a promise") await send(trx, "route", key, { total: Promise.resolve(1) });
  if (type === "sends without a key") await send(trx, "route", body.missing, body);
  if (type === "rolls back") await trx.rollback();
  if (type === "sends 100% +") await send(trx, "route", key, body, { type, exchange: "events", id });
  if (type === "commits and throws") throw await trx.commit();
  if (type === "returns queries") return [2, 3].map((cents) => trx("price_history").insert({ item: key, cents }));

  const query = () => trx("price_history").insert({ item: key, cents: 2 });
  if (type === "returns a query") return query();
  if (type === "returns rows") return trx.raw("SELECT item, NOW(), CAST(item AS BINARY) FROM price_history");
  if (type === "returns nested queries") return [[query()]];
  if (type === "returns an object of queries") return { first: query() };
  if (type === "returns a generator") return (async function* () { await query(); })();
  if (type === "returns false") return false;
  if (type === "returns an error") return new Error("the bank is down");
});

express()
  .post("/outside", async (_, res) => res.json(await send(db as Knex.Transaction, "route", "outside", 1)))
  .post("/plain", async (_, res) => res.json(await db("price_history").insert({ item: "plain", cents: 1 })))
  .post("/parsed", express.json(), onMessage)
  .post("/messages/prices", onMessage)
  .listen(Number(PORT), "127.0.0.1");
