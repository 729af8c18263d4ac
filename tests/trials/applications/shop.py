"""Online Boutique: its own manifest without the load generator, and images under the names that it asks for."""

import re

# Directory and command of each image.
SERVICES = {
    **{name: (name, "./server") for name in ["frontend", "checkoutservice", "productcatalogservice", "shippingservice"]},
    "currencyservice": ("currencyservice", "node server.js"),
    "paymentservice": ("paymentservice", "node index.js"),
    "emailservice": ("emailservice", "python email_server.py"),
    "recommendationservice": ("recommendationservice", "python recommendation_server.py"),
    "cartservice": ("emailservice", "python /stand_in.py cart 7070"),
    "adservice": ("emailservice", "python /stand_in.py ads 9555"),
    "redis": ("", "redis-server --protected-mode no --dir /data"),
}
# The front end would ask a cloud's metadata server where it runs.
ENVIRONMENT = ["GCE_METADATA_HOST=127.0.0.1:1", "PYTHONPATH=."]
PRODUCT = "OLJCESPC7Z"
ORDER = ("email=a@example.com&street_address=a&zip_code=12345&city=a&state=a&country=a&credit_card_number=4111111111111111"
         "&credit_card_expiration_month=1&credit_card_expiration_year=2099&credit_card_cvv=123")


def manifest(programs):
    documents = (programs / "shop/kubernetes-manifests.yaml").read_text().split("\n---\n")
    return "\n---\n".join(text for text in documents if "name: loadgenerator" not in text)


def image_configs(programs):
    configs = {}
    for image, name in re.findall(r"image: (\S*?(\w+):\S+)", manifest(programs)):
        directory, command = SERVICES[name]
        configs[image] = {"WorkingDir": str(programs / "shop" / directory), "Cmd": command.split()}
    return configs


def check(expect, work):
    kubectl = "kubectl -n shop"
    expect("the shop's services are ready", f"{kubectl} wait --for=condition=Available deployment --all && echo all-ready", "all-ready")
    address = f"$({kubectl} get service frontend -o jsonpath={{.spec.clusterIP}})"
    curl = f"curl -sLm10 --noproxy '*' -b {work}/cookies -c {work}/cookies {address}"
    expect("a product has recommendations", f"{curl}/product/{PRODUCT}", "You May Also Like")
    expect("and an advertisement", f"{curl}/product/{PRODUCT}", "Paddles for sale")
    expect("it goes into the cart", f"{curl}/cart -d 'product_id={PRODUCT}&quantity=2'", "Quantity: 2")
    expect("the order is paid and shipped", f"{curl}/cart/checkout -d '{ORDER}'", "Your order is complete")
    expect("and confirmed", f"{kubectl} logs deployment/emailservice", "a@example.com")
