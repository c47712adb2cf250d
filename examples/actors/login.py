"""A login returns a session. Holding it is the only permission, so a third node can act for the user."""

from decimal import Decimal

from local_nodes import run

from wetware import exported


class WrongPasswordError(Exception):
    pass


class Session:
    balance = Decimal("20.00")

    def pay(self, amount: Decimal):
        self.balance -= amount
        return self.balance


class Bank:
    def login(self, user, password):
        if (user, password) != ("ada", "lovelace"):
            raise WrongPasswordError(user)
        return exported(Session())


class Shop:
    async def buy(self, session):
        return await session.pay(Decimal("4.90"))


async def main(client):
    bank = await client.actor(Bank, node="bert", errors=[WrongPasswordError])
    shop = await client.actor(Shop, node="cleo")
    try:
        await bank.login("ada", "guess")
    except WrongPasswordError as error:
        print("wrong password for", error)
    print("ada has", await shop.buy(await bank.login("ada", "lovelace")))


if __name__ == "__main__":
    run(main)
