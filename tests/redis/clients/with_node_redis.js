const { createClient } = require("redis");

async function main() {
  const r = createClient({ url: process.argv[2] });
  await r.connect();

  console.log(await r.lPush("jobs", ["resize 7", "resize 8"]));
  console.log((await r.brPop("jobs", 1)).element);
  console.log(await r.blMove("jobs", "held", "RIGHT", "LEFT", 1));
  console.log(...(await r.multi().lRem("held", 1, "resize 8").lLen("held").exec()));

  await r.xGroupCreate("orders", "billing", "$", { MKSTREAM: true });
  await r.xGroupCreate("orders", "billing", "$").catch((error) => console.log(error.message.split(" ")[0]));
  await Promise.all([r.xAdd("orders", "*", { item: "keyboard" }), r.xLen("orders")]);
  const [{ messages }] = await r.xReadGroup("billing", "ada", { key: "orders", id: ">" }, { BLOCK: 1000 });
  console.log(messages[0].message.item);
  console.log(await r.xAck("orders", "billing", messages[0].id));
  await r.quit();
}

main();
