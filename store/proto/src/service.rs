//! The macro by which generated code declares a service.
//!
//! Clients and traits have the shape of those that tonic generates. Its own generator is not used for them, because
//! it compiles the whole path of a call again for each method.

/// Declares the modules of a service's client and server. Methods are grouped by the sides that stream.
macro_rules! service {
    (
        name: $name:literal,
        client: $client_module:ident :: $client:ident,
        server: $server_module:ident :: $server:ident,
        unary {$(
            $unary_path:literal => $unary:ident($unary_in:ident) -> $unary_out:ident,
        )*}
        server_streaming {$(
            $down_path:literal => $down:ident($down_in:ident) -> $down_stream:ident<$down_out:ident>,
        )*}
        client_streaming {$(
            $up_path:literal => $up:ident($up_in:ident) -> $up_out:ident,
        )*}
        streaming {$(
            $both_path:literal => $both:ident($both_in:ident) -> $both_stream:ident<$both_out:ident>,
        )*}
    ) => {
        #[doc = concat!("The client of `", $name, "`.")]
        #[allow(unused_imports, reason = "no service has all kinds of method")]
        pub mod $client_module {
            use tonic::codegen::InterceptedService;
            use tonic::codegen::http::uri::PathAndQuery;
            use tonic::{IntoRequest, IntoStreamingRequest, Response, Status, Streaming};
            use $crate::client::{decode_response, encode_request, raw_unary, ready};
            use $crate::{Codec, Transport};

            #[derive(Clone, Debug)]
            pub struct $client<T> {
                grpc: tonic::client::Grpc<T>,
            }

            impl<T: Transport> $client<T> {
                pub fn new(transport: T) -> Self {
                    Self { grpc: tonic::client::Grpc::new(transport) }
                }

                pub fn with_interceptor<F: tonic::service::Interceptor>(
                    transport: T,
                    interceptor: F,
                ) -> $client<InterceptedService<T, F>> {
                    let transport = InterceptedService::new(transport, interceptor);
                    $client { grpc: tonic::client::Grpc::new(transport) }
                }

                /// Limits the bytes of a response's message. The default is 4 MiB.
                #[must_use]
                pub fn max_decoding_message_size(self, limit: usize) -> Self {
                    Self { grpc: self.grpc.max_decoding_message_size(limit) }
                }

                /// Limits the bytes of a request's message. By default there is no limit.
                #[must_use]
                pub fn max_encoding_message_size(self, limit: usize) -> Self {
                    Self { grpc: self.grpc.max_encoding_message_size(limit) }
                }

                $(pub async fn $unary(
                    &mut self,
                    request: impl IntoRequest<super::$unary_in>,
                ) -> Result<Response<super::$unary_out>, Status> {
                    let request = encode_request(request.into_request());
                    decode_response(raw_unary(&mut self.grpc, $unary_path, request).await?)
                })*

                $(pub async fn $down(
                    &mut self,
                    request: impl IntoRequest<super::$down_in>,
                ) -> Result<Response<Streaming<super::$down_out>>, Status> {
                    ready(&mut self.grpc).await?;
                    let path = PathAndQuery::from_static($down_path);
                    self.grpc.server_streaming(request.into_request(), path, Codec::default()).await
                })*

                $(pub async fn $up(
                    &mut self,
                    request: impl IntoStreamingRequest<Message = super::$up_in>,
                ) -> Result<Response<super::$up_out>, Status> {
                    ready(&mut self.grpc).await?;
                    let path = PathAndQuery::from_static($up_path);
                    let request = request.into_streaming_request();
                    self.grpc.client_streaming(request, path, Codec::default()).await
                })*

                $(pub async fn $both(
                    &mut self,
                    request: impl IntoStreamingRequest<Message = super::$both_in>,
                ) -> Result<Response<Streaming<super::$both_out>>, Status> {
                    ready(&mut self.grpc).await?;
                    let path = PathAndQuery::from_static($both_path);
                    let request = request.into_streaming_request();
                    self.grpc.streaming(request, path, Codec::default()).await
                })*
            }
        }

        #[doc = concat!("The server of `", $name, "`.")]
        #[allow(unused_imports, reason = "no service has all kinds of method")]
        pub mod $server_module {
            use tonic::codegen::tokio_stream::Stream;
            use tonic::{Request, Response, Status, Streaming};
            use $crate::server::{Handler, Server};

            #[tonic::async_trait]
            pub trait $server: Send + Sync + 'static {
                $(type $down_stream: Stream<Item = Result<super::$down_out, Status>> + Send + 'static;)*
                $(type $both_stream: Stream<Item = Result<super::$both_out, Status>> + Send + 'static;)*

                $(async fn $unary(
                    &self,
                    request: Request<super::$unary_in>,
                ) -> Result<Response<super::$unary_out>, Status>;)*

                $(async fn $down(
                    &self,
                    request: Request<super::$down_in>,
                ) -> Result<Response<Self::$down_stream>, Status>;)*

                $(async fn $up(
                    &self,
                    request: Request<Streaming<super::$up_in>>,
                ) -> Result<Response<super::$up_out>, Status>;)*

                $(async fn $both(
                    &self,
                    request: Request<Streaming<super::$both_in>>,
                ) -> Result<Response<Self::$both_stream>, Status>;)*
            }

            /// Serves the methods of `service`.
            pub fn server(service: impl $server) -> Server {
                let service = std::sync::Arc::new(service);
                Server::new($name, move |call| match call.path() {
                    $($unary_path => call.unary(
                        Handler::new(&service, |service, request| service.$unary(request)),
                    ),)*
                    $($down_path => call.server_streaming(
                        Handler::new(&service, |service, request| service.$down(request)),
                    ),)*
                    $($up_path => call.client_streaming(
                        Handler::new(&service, |service, request| service.$up(request)),
                    ),)*
                    $($both_path => call.streaming(
                        Handler::new(&service, |service, request| service.$both(request)),
                    ),)*
                    _ => call.unimplemented(),
                })
            }
        }
    };
}
