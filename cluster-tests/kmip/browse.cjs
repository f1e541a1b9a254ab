// Usage: browse.cjs LINK SCOPE. Opens the console's page of a scope in Chromium, and prints the text
// of its objects.

const { chromium } = require("playwright-core");

async function browse(link, scope) {
  const browser = await chromium.launch({ executablePath: "/usr/bin/chromium" });
  const page = await browser.newPage();

  await page.goto(link);
  await page.getByRole("link", { name: "System", exact: true }).click();
  await page.getByRole("link", { name: "Scopes and objects" }).click();
  await page.getByRole("table", { name: "Scopes" }).getByText(scope, { exact: true }).click();

  console.log(await page.getByRole("table", { name: `Objects of ${scope}` }).innerText());
  await browser.close();
}

browse(...process.argv.slice(2));
