"""A Django application in which a customer's script places orders, within the request's transaction.

    python django_shop.py    # creates the table
    gunicorn --threads 8 django_shop:application
    curl localhost:8000/ada/script -d 'await orders.add("tea", 2); print(await orders.all())'

A real application takes the customer from its login, and not from the URL.
"""

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection, models, transaction
from django.http import HttpRequest, JsonResponse
from django.urls import path
from django.views.decorators.http import require_POST

from wetware import Sandbox

settings.configure(
    ALLOWED_HOSTS=["localhost", "127.0.0.1"],
    ROOT_URLCONF=__name__,
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.sqlite3",
            "NAME": "shop.db",
            "ATOMIC_REQUESTS": True,
            "OPTIONS": {"timeout": 30},  # SQLite has one writer at a time
        }
    },
)
application = get_wsgi_application()


class Order(models.Model):
    customer = models.TextField()
    product = models.TextField()
    count = models.IntegerField()

    class Meta:
        """Lets the model live outside an installed application."""

        app_label = "shop"

    def __str__(self) -> str:
        return f"{self.count} of {self.product}"


class Orders:
    """One customer's orders. A script can call the public methods, and nothing else."""

    def __init__(self, customer: str) -> None:
        self._customer = customer

    def add(self, product: str, count: int) -> None:
        if not 1 <= count <= 100:
            raise ValueError(f"count must be from 1 to 100, not {count}")
        with transaction.atomic():  # a savepoint: the script may catch a failure, and continue
            Order.objects.create(customer=self._customer, product=product, count=count)

    def all(self) -> list[dict[str, object]]:
        return list(Order.objects.filter(customer=self._customer).order_by("id").values("product", "count"))


@require_POST
def run_script(request: HttpRequest, customer: str) -> JsonResponse:
    with Sandbox(capabilities={"orders": Orders(customer)}, limits={"memory": "256MiB"}) as box:
        result = box.run(request.body.decode(errors="replace"), timeout="30s")
    if not result.ok:
        transaction.set_rollback(True)
        details = result.error.traceback if result.error else result.stderr
        return JsonResponse({"error": f"{result.reason}\n{details}"}, status=422)
    return JsonResponse({"output": result.stdout + result.stderr})


urlpatterns = [path("<customer>/script", run_script)]

if __name__ == "__main__":
    with connection.schema_editor() as editor:
        editor.create_model(Order)
