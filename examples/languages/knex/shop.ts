// A shop with knex and Express.
import express from "express";
import knex from "knex";
import { handler, Reject, send } from "./relmq.ts";

const { PORT, DB_PORT, DB_NAME, DB_USER, DB_PASSWORD } = process.env;
const db = knex({
  client: "mysql2",
  connection: { host: "127.0.0.1", port: Number(DB_PORT), database: DB_NAME, user: DB_USER, password: DB_PASSWORD },
});
const app = express();

app.post("/prices", express.json(), async (req, res) => {
  const item = String(req.body.item), cents = Number(req.body.cents);
  const status = await db.transaction(async (trx) => {
    const product = await trx("products").where({ item }).forUpdate().first(); // the lock comes before the message
    if (!product) return 404;
    await trx("products").where({ item }).update({ cents });
    await send(trx, "prices", item, { item, cents }, { type: "price.changed" });
    return 204;
  });
  res.sendStatus(status);
});

app.post("/messages/prices", handler(db, async (trx, message) => {
  const { item, cents } = message.body ?? {};
  if (typeof item !== "string" || !Number.isInteger(cents) || cents <= 0) {
    throw new Reject("a price needs an item and cents above 0");
  }

  await trx("price_history").insert({ item, cents });
  await send(trx, "announcements", message.key, { item, cents });
}));

app.listen(Number(PORT), "127.0.0.1", (error) => {
  if (error) throw error;
});
