"""Stand-ins for the shop's cart and ad services, whose own builds need .NET and Gradle."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor

import demo_pb2 as messages
import demo_pb2_grpc as services
import grpc
import redis
from grpc_health.v1 import health, health_pb2_grpc


class Carts:
    def __init__(self):
        self.store = redis.from_url(f"redis://{os.environ['REDIS_ADDR']}", decode_responses=True)

    def AddItem(self, request, _):
        self.store.hincrby(request.user_id, request.item.product_id, request.item.quantity)
        return messages.Empty()

    def GetCart(self, request, _):
        items = [{"product_id": product, "quantity": int(count)} for product, count in self.store.hgetall(request.user_id).items()]
        return messages.Cart(user_id=request.user_id, items=items)

    def EmptyCart(self, request, _):
        self.store.delete(request.user_id)
        return messages.Empty()


class Ads:
    def GetAds(self, *_):
        return messages.AdResponse(ads=[{"redirect_url": "/", "text": "Paddles for sale"}])


server = grpc.server(ThreadPoolExecutor(4))
health_pb2_grpc.add_HealthServicer_to_server(health.HealthServicer(), server)
if sys.argv[1] == "cart":
    services.add_CartServiceServicer_to_server(Carts(), server)
else:
    services.add_AdServiceServicer_to_server(Ads(), server)
server.add_insecure_port(f"[::]:{sys.argv[2]}")
server.start()
server.wait_for_termination()
