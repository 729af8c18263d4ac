//! The listener of `--insecure-port`.

use std::sync::Arc;

use apiserver::ApiServer;
use tokio::net::TcpListener;

use crate::supervisor::Stage;

pub fn serve(stage: &Stage, server: Arc<ApiServer>, listener: TcpListener) {
    stage.vital("apiserver", async move |stop| server.serve_insecure(listener, stop).await);
}
