static AUTHPB_PERMISSION_TYPE: Enum = Enum { values: &[("READ", 0),("WRITE", 1),("READWRITE", 2),] };
static GRPC_HEALTH_V1_HEALTHCHECKRESPONSE_SERVINGSTATUS: Enum = Enum { values: &[("UNKNOWN", 0),("SERVING", 1),("NOT_SERVING", 2),("SERVICE_UNKNOWN", 3),] };
static MVCCPB_EVENT_EVENTTYPE: Enum = Enum { values: &[("PUT", 0),("DELETE", 1),] };
static ETCDSERVERPB_RANGEREQUEST_SORTORDER: Enum = Enum { values: &[("NONE", 0),("ASCEND", 1),("DESCEND", 2),] };
static ETCDSERVERPB_RANGEREQUEST_SORTTARGET: Enum = Enum { values: &[("KEY", 0),("VERSION", 1),("CREATE", 2),("MOD", 3),("VALUE", 4),] };
static ETCDSERVERPB_COMPARE_COMPARERESULT: Enum = Enum { values: &[("EQUAL", 0),("GREATER", 1),("LESS", 2),("NOT_EQUAL", 3),] };
static ETCDSERVERPB_COMPARE_COMPARETARGET: Enum = Enum { values: &[("VERSION", 0),("CREATE", 1),("MOD", 2),("VALUE", 3),("LEASE", 4),] };
static ETCDSERVERPB_ALARMREQUEST_ALARMACTION: Enum = Enum { values: &[("GET", 0),("ACTIVATE", 1),("DEACTIVATE", 2),] };
static ETCDSERVERPB_DOWNGRADEREQUEST_DOWNGRADEACTION: Enum = Enum { values: &[("VALIDATE", 0),("ENABLE", 1),("CANCEL", 2),] };
static ETCDSERVERPB_ALARMTYPE: Enum = Enum { values: &[("NONE", 0),("NOSPACE", 1),("CORRUPT", 2),] };
static ETCDSERVERPB_WATCHCREATEREQUEST_FILTERTYPE: Enum = Enum { values: &[("NOPUT", 0),("NODELETE", 1),] };
pub static AUTHPB_USERADDOPTIONS: Message = Message { name: "authpb.UserAddOptions", fields: &[
Field { number: 1, name: "no_password", json_name: "noPassword", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static AUTHPB_USER: Message = Message { name: "authpb.User", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 2, name: "password", json_name: "password", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 3, name: "roles", json_name: "roles", kind: Kind::String, repeated: true, oneof: None },
Field { number: 4, name: "options", json_name: "options", kind: Kind::Message(&AUTHPB_USERADDOPTIONS), repeated: false, oneof: None },
] };
pub static AUTHPB_PERMISSION: Message = Message { name: "authpb.Permission", fields: &[
Field { number: 1, name: "permType", json_name: "permType", kind: Kind::Enum(&AUTHPB_PERMISSION_TYPE), repeated: false, oneof: None },
Field { number: 2, name: "key", json_name: "key", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 3, name: "range_end", json_name: "rangeEnd", kind: Kind::Bytes, repeated: false, oneof: None },
] };
pub static AUTHPB_ROLE: Message = Message { name: "authpb.Role", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 2, name: "keyPermission", json_name: "keyPermission", kind: Kind::Message(&AUTHPB_PERMISSION), repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_RESPONSEHEADER: Message = Message { name: "etcdserverpb.ResponseHeader", fields: &[
Field { number: 1, name: "cluster_id", json_name: "clusterId", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 2, name: "member_id", json_name: "memberId", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 3, name: "revision", json_name: "revision", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 4, name: "raft_term", json_name: "raftTerm", kind: Kind::Uint64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHENABLEREQUEST: Message = Message { name: "etcdserverpb.AuthEnableRequest", fields: &[
] };
pub static ETCDSERVERPB_AUTHENABLERESPONSE: Message = Message { name: "etcdserverpb.AuthEnableResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHDISABLEREQUEST: Message = Message { name: "etcdserverpb.AuthDisableRequest", fields: &[
] };
pub static ETCDSERVERPB_AUTHDISABLERESPONSE: Message = Message { name: "etcdserverpb.AuthDisableResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHSTATUSREQUEST: Message = Message { name: "etcdserverpb.AuthStatusRequest", fields: &[
] };
pub static ETCDSERVERPB_AUTHSTATUSRESPONSE: Message = Message { name: "etcdserverpb.AuthStatusResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "enabled", json_name: "enabled", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 3, name: "authRevision", json_name: "authRevision", kind: Kind::Uint64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHENTICATEREQUEST: Message = Message { name: "etcdserverpb.AuthenticateRequest", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::String, repeated: false, oneof: None },
Field { number: 2, name: "password", json_name: "password", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHENTICATERESPONSE: Message = Message { name: "etcdserverpb.AuthenticateResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "token", json_name: "token", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHUSERADDREQUEST: Message = Message { name: "etcdserverpb.AuthUserAddRequest", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::String, repeated: false, oneof: None },
Field { number: 2, name: "password", json_name: "password", kind: Kind::String, repeated: false, oneof: None },
Field { number: 3, name: "options", json_name: "options", kind: Kind::Message(&AUTHPB_USERADDOPTIONS), repeated: false, oneof: None },
Field { number: 4, name: "hashedPassword", json_name: "hashedPassword", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHUSERADDRESPONSE: Message = Message { name: "etcdserverpb.AuthUserAddResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHUSERGETREQUEST: Message = Message { name: "etcdserverpb.AuthUserGetRequest", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHUSERGETRESPONSE: Message = Message { name: "etcdserverpb.AuthUserGetResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "roles", json_name: "roles", kind: Kind::String, repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_AUTHUSERLISTREQUEST: Message = Message { name: "etcdserverpb.AuthUserListRequest", fields: &[
] };
pub static ETCDSERVERPB_AUTHUSERLISTRESPONSE: Message = Message { name: "etcdserverpb.AuthUserListResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "users", json_name: "users", kind: Kind::String, repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_AUTHUSERDELETEREQUEST: Message = Message { name: "etcdserverpb.AuthUserDeleteRequest", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHUSERDELETERESPONSE: Message = Message { name: "etcdserverpb.AuthUserDeleteResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHUSERCHANGEPASSWORDREQUEST: Message = Message { name: "etcdserverpb.AuthUserChangePasswordRequest", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::String, repeated: false, oneof: None },
Field { number: 2, name: "password", json_name: "password", kind: Kind::String, repeated: false, oneof: None },
Field { number: 3, name: "hashedPassword", json_name: "hashedPassword", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHUSERCHANGEPASSWORDRESPONSE: Message = Message { name: "etcdserverpb.AuthUserChangePasswordResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHUSERGRANTROLEREQUEST: Message = Message { name: "etcdserverpb.AuthUserGrantRoleRequest", fields: &[
Field { number: 1, name: "user", json_name: "user", kind: Kind::String, repeated: false, oneof: None },
Field { number: 2, name: "role", json_name: "role", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHUSERGRANTROLERESPONSE: Message = Message { name: "etcdserverpb.AuthUserGrantRoleResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHUSERREVOKEROLEREQUEST: Message = Message { name: "etcdserverpb.AuthUserRevokeRoleRequest", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::String, repeated: false, oneof: None },
Field { number: 2, name: "role", json_name: "role", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHUSERREVOKEROLERESPONSE: Message = Message { name: "etcdserverpb.AuthUserRevokeRoleResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHROLEADDREQUEST: Message = Message { name: "etcdserverpb.AuthRoleAddRequest", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHROLEADDRESPONSE: Message = Message { name: "etcdserverpb.AuthRoleAddResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHROLEGETREQUEST: Message = Message { name: "etcdserverpb.AuthRoleGetRequest", fields: &[
Field { number: 1, name: "role", json_name: "role", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHROLEGETRESPONSE: Message = Message { name: "etcdserverpb.AuthRoleGetResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "perm", json_name: "perm", kind: Kind::Message(&AUTHPB_PERMISSION), repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_AUTHROLELISTREQUEST: Message = Message { name: "etcdserverpb.AuthRoleListRequest", fields: &[
] };
pub static ETCDSERVERPB_AUTHROLELISTRESPONSE: Message = Message { name: "etcdserverpb.AuthRoleListResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "roles", json_name: "roles", kind: Kind::String, repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_AUTHROLEDELETEREQUEST: Message = Message { name: "etcdserverpb.AuthRoleDeleteRequest", fields: &[
Field { number: 1, name: "role", json_name: "role", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHROLEDELETERESPONSE: Message = Message { name: "etcdserverpb.AuthRoleDeleteResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHROLEGRANTPERMISSIONREQUEST: Message = Message { name: "etcdserverpb.AuthRoleGrantPermissionRequest", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::String, repeated: false, oneof: None },
Field { number: 2, name: "perm", json_name: "perm", kind: Kind::Message(&AUTHPB_PERMISSION), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHROLEGRANTPERMISSIONRESPONSE: Message = Message { name: "etcdserverpb.AuthRoleGrantPermissionResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHROLEREVOKEPERMISSIONREQUEST: Message = Message { name: "etcdserverpb.AuthRoleRevokePermissionRequest", fields: &[
Field { number: 1, name: "role", json_name: "role", kind: Kind::String, repeated: false, oneof: None },
Field { number: 2, name: "key", json_name: "key", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 3, name: "range_end", json_name: "rangeEnd", kind: Kind::Bytes, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_AUTHROLEREVOKEPERMISSIONRESPONSE: Message = Message { name: "etcdserverpb.AuthRoleRevokePermissionResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_MEMBER: Message = Message { name: "etcdserverpb.Member", fields: &[
Field { number: 1, name: "ID", json_name: "ID", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 2, name: "name", json_name: "name", kind: Kind::String, repeated: false, oneof: None },
Field { number: 3, name: "peerURLs", json_name: "peerURLs", kind: Kind::String, repeated: true, oneof: None },
Field { number: 4, name: "clientURLs", json_name: "clientURLs", kind: Kind::String, repeated: true, oneof: None },
Field { number: 5, name: "isLearner", json_name: "isLearner", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_MEMBERADDREQUEST: Message = Message { name: "etcdserverpb.MemberAddRequest", fields: &[
Field { number: 1, name: "peerURLs", json_name: "peerURLs", kind: Kind::String, repeated: true, oneof: None },
Field { number: 2, name: "isLearner", json_name: "isLearner", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_MEMBERADDRESPONSE: Message = Message { name: "etcdserverpb.MemberAddResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "member", json_name: "member", kind: Kind::Message(&ETCDSERVERPB_MEMBER), repeated: false, oneof: None },
Field { number: 3, name: "members", json_name: "members", kind: Kind::Message(&ETCDSERVERPB_MEMBER), repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_MEMBERREMOVEREQUEST: Message = Message { name: "etcdserverpb.MemberRemoveRequest", fields: &[
Field { number: 1, name: "ID", json_name: "ID", kind: Kind::Uint64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_MEMBERREMOVERESPONSE: Message = Message { name: "etcdserverpb.MemberRemoveResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "members", json_name: "members", kind: Kind::Message(&ETCDSERVERPB_MEMBER), repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_MEMBERUPDATEREQUEST: Message = Message { name: "etcdserverpb.MemberUpdateRequest", fields: &[
Field { number: 1, name: "ID", json_name: "ID", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 2, name: "peerURLs", json_name: "peerURLs", kind: Kind::String, repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_MEMBERUPDATERESPONSE: Message = Message { name: "etcdserverpb.MemberUpdateResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "members", json_name: "members", kind: Kind::Message(&ETCDSERVERPB_MEMBER), repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_MEMBERLISTREQUEST: Message = Message { name: "etcdserverpb.MemberListRequest", fields: &[
Field { number: 1, name: "linearizable", json_name: "linearizable", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_MEMBERLISTRESPONSE: Message = Message { name: "etcdserverpb.MemberListResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "members", json_name: "members", kind: Kind::Message(&ETCDSERVERPB_MEMBER), repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_MEMBERPROMOTEREQUEST: Message = Message { name: "etcdserverpb.MemberPromoteRequest", fields: &[
Field { number: 1, name: "ID", json_name: "ID", kind: Kind::Uint64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_MEMBERPROMOTERESPONSE: Message = Message { name: "etcdserverpb.MemberPromoteResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "members", json_name: "members", kind: Kind::Message(&ETCDSERVERPB_MEMBER), repeated: true, oneof: None },
] };
pub static GRPC_HEALTH_V1_HEALTHCHECKREQUEST: Message = Message { name: "grpc.health.v1.HealthCheckRequest", fields: &[
Field { number: 1, name: "service", json_name: "service", kind: Kind::String, repeated: false, oneof: None },
] };
pub static GRPC_HEALTH_V1_HEALTHCHECKRESPONSE: Message = Message { name: "grpc.health.v1.HealthCheckResponse", fields: &[
Field { number: 1, name: "status", json_name: "status", kind: Kind::Enum(&GRPC_HEALTH_V1_HEALTHCHECKRESPONSE_SERVINGSTATUS), repeated: false, oneof: None },
] };
pub static MVCCPB_KEYVALUE: Message = Message { name: "mvccpb.KeyValue", fields: &[
Field { number: 1, name: "key", json_name: "key", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 2, name: "create_revision", json_name: "createRevision", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 3, name: "mod_revision", json_name: "modRevision", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 4, name: "version", json_name: "version", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 5, name: "value", json_name: "value", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 6, name: "lease", json_name: "lease", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static MVCCPB_EVENT: Message = Message { name: "mvccpb.Event", fields: &[
Field { number: 1, name: "type", json_name: "type", kind: Kind::Enum(&MVCCPB_EVENT_EVENTTYPE), repeated: false, oneof: None },
Field { number: 2, name: "kv", json_name: "kv", kind: Kind::Message(&MVCCPB_KEYVALUE), repeated: false, oneof: None },
Field { number: 3, name: "prev_kv", json_name: "prevKv", kind: Kind::Message(&MVCCPB_KEYVALUE), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_RANGEREQUEST: Message = Message { name: "etcdserverpb.RangeRequest", fields: &[
Field { number: 1, name: "key", json_name: "key", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 2, name: "range_end", json_name: "rangeEnd", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 3, name: "limit", json_name: "limit", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 4, name: "revision", json_name: "revision", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 5, name: "sort_order", json_name: "sortOrder", kind: Kind::Enum(&ETCDSERVERPB_RANGEREQUEST_SORTORDER), repeated: false, oneof: None },
Field { number: 6, name: "sort_target", json_name: "sortTarget", kind: Kind::Enum(&ETCDSERVERPB_RANGEREQUEST_SORTTARGET), repeated: false, oneof: None },
Field { number: 7, name: "serializable", json_name: "serializable", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 8, name: "keys_only", json_name: "keysOnly", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 9, name: "count_only", json_name: "countOnly", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 10, name: "min_mod_revision", json_name: "minModRevision", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 11, name: "max_mod_revision", json_name: "maxModRevision", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 12, name: "min_create_revision", json_name: "minCreateRevision", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 13, name: "max_create_revision", json_name: "maxCreateRevision", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_RANGERESPONSE: Message = Message { name: "etcdserverpb.RangeResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "kvs", json_name: "kvs", kind: Kind::Message(&MVCCPB_KEYVALUE), repeated: true, oneof: None },
Field { number: 3, name: "more", json_name: "more", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 4, name: "count", json_name: "count", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_RANGESTREAMRESPONSE: Message = Message { name: "etcdserverpb.RangeStreamResponse", fields: &[
Field { number: 1, name: "range_response", json_name: "rangeResponse", kind: Kind::Message(&ETCDSERVERPB_RANGERESPONSE), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_PUTREQUEST: Message = Message { name: "etcdserverpb.PutRequest", fields: &[
Field { number: 1, name: "key", json_name: "key", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 2, name: "value", json_name: "value", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 3, name: "lease", json_name: "lease", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 4, name: "prev_kv", json_name: "prevKv", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 5, name: "ignore_value", json_name: "ignoreValue", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 6, name: "ignore_lease", json_name: "ignoreLease", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_PUTRESPONSE: Message = Message { name: "etcdserverpb.PutResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "prev_kv", json_name: "prevKv", kind: Kind::Message(&MVCCPB_KEYVALUE), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_DELETERANGEREQUEST: Message = Message { name: "etcdserverpb.DeleteRangeRequest", fields: &[
Field { number: 1, name: "key", json_name: "key", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 2, name: "range_end", json_name: "rangeEnd", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 3, name: "prev_kv", json_name: "prevKv", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_DELETERANGERESPONSE: Message = Message { name: "etcdserverpb.DeleteRangeResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "deleted", json_name: "deleted", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 3, name: "prev_kvs", json_name: "prevKvs", kind: Kind::Message(&MVCCPB_KEYVALUE), repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_REQUESTOP: Message = Message { name: "etcdserverpb.RequestOp", fields: &[
Field { number: 1, name: "request_range", json_name: "requestRange", kind: Kind::Message(&ETCDSERVERPB_RANGEREQUEST), repeated: false, oneof: Some("etcdserverpb.RequestOp.request") },
Field { number: 2, name: "request_put", json_name: "requestPut", kind: Kind::Message(&ETCDSERVERPB_PUTREQUEST), repeated: false, oneof: Some("etcdserverpb.RequestOp.request") },
Field { number: 3, name: "request_delete_range", json_name: "requestDeleteRange", kind: Kind::Message(&ETCDSERVERPB_DELETERANGEREQUEST), repeated: false, oneof: Some("etcdserverpb.RequestOp.request") },
Field { number: 4, name: "request_txn", json_name: "requestTxn", kind: Kind::Message(&ETCDSERVERPB_TXNREQUEST), repeated: false, oneof: Some("etcdserverpb.RequestOp.request") },
] };
pub static ETCDSERVERPB_RESPONSEOP: Message = Message { name: "etcdserverpb.ResponseOp", fields: &[
Field { number: 1, name: "response_range", json_name: "responseRange", kind: Kind::Message(&ETCDSERVERPB_RANGERESPONSE), repeated: false, oneof: Some("etcdserverpb.ResponseOp.response") },
Field { number: 2, name: "response_put", json_name: "responsePut", kind: Kind::Message(&ETCDSERVERPB_PUTRESPONSE), repeated: false, oneof: Some("etcdserverpb.ResponseOp.response") },
Field { number: 3, name: "response_delete_range", json_name: "responseDeleteRange", kind: Kind::Message(&ETCDSERVERPB_DELETERANGERESPONSE), repeated: false, oneof: Some("etcdserverpb.ResponseOp.response") },
Field { number: 4, name: "response_txn", json_name: "responseTxn", kind: Kind::Message(&ETCDSERVERPB_TXNRESPONSE), repeated: false, oneof: Some("etcdserverpb.ResponseOp.response") },
] };
pub static ETCDSERVERPB_COMPARE: Message = Message { name: "etcdserverpb.Compare", fields: &[
Field { number: 1, name: "result", json_name: "result", kind: Kind::Enum(&ETCDSERVERPB_COMPARE_COMPARERESULT), repeated: false, oneof: None },
Field { number: 2, name: "target", json_name: "target", kind: Kind::Enum(&ETCDSERVERPB_COMPARE_COMPARETARGET), repeated: false, oneof: None },
Field { number: 3, name: "key", json_name: "key", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 4, name: "version", json_name: "version", kind: Kind::Int64, repeated: false, oneof: Some("etcdserverpb.Compare.target_union") },
Field { number: 5, name: "create_revision", json_name: "createRevision", kind: Kind::Int64, repeated: false, oneof: Some("etcdserverpb.Compare.target_union") },
Field { number: 6, name: "mod_revision", json_name: "modRevision", kind: Kind::Int64, repeated: false, oneof: Some("etcdserverpb.Compare.target_union") },
Field { number: 7, name: "value", json_name: "value", kind: Kind::Bytes, repeated: false, oneof: Some("etcdserverpb.Compare.target_union") },
Field { number: 8, name: "lease", json_name: "lease", kind: Kind::Int64, repeated: false, oneof: Some("etcdserverpb.Compare.target_union") },
Field { number: 64, name: "range_end", json_name: "rangeEnd", kind: Kind::Bytes, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_TXNREQUEST: Message = Message { name: "etcdserverpb.TxnRequest", fields: &[
Field { number: 1, name: "compare", json_name: "compare", kind: Kind::Message(&ETCDSERVERPB_COMPARE), repeated: true, oneof: None },
Field { number: 2, name: "success", json_name: "success", kind: Kind::Message(&ETCDSERVERPB_REQUESTOP), repeated: true, oneof: None },
Field { number: 3, name: "failure", json_name: "failure", kind: Kind::Message(&ETCDSERVERPB_REQUESTOP), repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_TXNRESPONSE: Message = Message { name: "etcdserverpb.TxnResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "succeeded", json_name: "succeeded", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 3, name: "responses", json_name: "responses", kind: Kind::Message(&ETCDSERVERPB_RESPONSEOP), repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_COMPACTIONREQUEST: Message = Message { name: "etcdserverpb.CompactionRequest", fields: &[
Field { number: 1, name: "revision", json_name: "revision", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 2, name: "physical", json_name: "physical", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_COMPACTIONRESPONSE: Message = Message { name: "etcdserverpb.CompactionResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_LEASEGRANTREQUEST: Message = Message { name: "etcdserverpb.LeaseGrantRequest", fields: &[
Field { number: 1, name: "TTL", json_name: "TTL", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 2, name: "ID", json_name: "ID", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_LEASEGRANTRESPONSE: Message = Message { name: "etcdserverpb.LeaseGrantResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "ID", json_name: "ID", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 3, name: "TTL", json_name: "TTL", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 4, name: "error", json_name: "error", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_LEASEREVOKEREQUEST: Message = Message { name: "etcdserverpb.LeaseRevokeRequest", fields: &[
Field { number: 1, name: "ID", json_name: "ID", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_LEASEREVOKERESPONSE: Message = Message { name: "etcdserverpb.LeaseRevokeResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_LEASEKEEPALIVEREQUEST: Message = Message { name: "etcdserverpb.LeaseKeepAliveRequest", fields: &[
Field { number: 1, name: "ID", json_name: "ID", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_LEASEKEEPALIVERESPONSE: Message = Message { name: "etcdserverpb.LeaseKeepAliveResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "ID", json_name: "ID", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 3, name: "TTL", json_name: "TTL", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_LEASETIMETOLIVEREQUEST: Message = Message { name: "etcdserverpb.LeaseTimeToLiveRequest", fields: &[
Field { number: 1, name: "ID", json_name: "ID", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 2, name: "keys", json_name: "keys", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_LEASETIMETOLIVERESPONSE: Message = Message { name: "etcdserverpb.LeaseTimeToLiveResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "ID", json_name: "ID", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 3, name: "TTL", json_name: "TTL", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 4, name: "grantedTTL", json_name: "grantedTTL", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 5, name: "keys", json_name: "keys", kind: Kind::Bytes, repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_LEASELEASESREQUEST: Message = Message { name: "etcdserverpb.LeaseLeasesRequest", fields: &[
] };
pub static ETCDSERVERPB_LEASESTATUS: Message = Message { name: "etcdserverpb.LeaseStatus", fields: &[
Field { number: 1, name: "ID", json_name: "ID", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_LEASELEASESRESPONSE: Message = Message { name: "etcdserverpb.LeaseLeasesResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "leases", json_name: "leases", kind: Kind::Message(&ETCDSERVERPB_LEASESTATUS), repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_ALARMREQUEST: Message = Message { name: "etcdserverpb.AlarmRequest", fields: &[
Field { number: 1, name: "action", json_name: "action", kind: Kind::Enum(&ETCDSERVERPB_ALARMREQUEST_ALARMACTION), repeated: false, oneof: None },
Field { number: 2, name: "memberID", json_name: "memberID", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 3, name: "alarm", json_name: "alarm", kind: Kind::Enum(&ETCDSERVERPB_ALARMTYPE), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_ALARMMEMBER: Message = Message { name: "etcdserverpb.AlarmMember", fields: &[
Field { number: 1, name: "memberID", json_name: "memberID", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 2, name: "alarm", json_name: "alarm", kind: Kind::Enum(&ETCDSERVERPB_ALARMTYPE), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_ALARMRESPONSE: Message = Message { name: "etcdserverpb.AlarmResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "alarms", json_name: "alarms", kind: Kind::Message(&ETCDSERVERPB_ALARMMEMBER), repeated: true, oneof: None },
] };
pub static ETCDSERVERPB_STATUSREQUEST: Message = Message { name: "etcdserverpb.StatusRequest", fields: &[
] };
pub static ETCDSERVERPB_STATUSRESPONSE: Message = Message { name: "etcdserverpb.StatusResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "version", json_name: "version", kind: Kind::String, repeated: false, oneof: None },
Field { number: 3, name: "dbSize", json_name: "dbSize", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 4, name: "leader", json_name: "leader", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 5, name: "raftIndex", json_name: "raftIndex", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 6, name: "raftTerm", json_name: "raftTerm", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 7, name: "raftAppliedIndex", json_name: "raftAppliedIndex", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 8, name: "errors", json_name: "errors", kind: Kind::String, repeated: true, oneof: None },
Field { number: 9, name: "dbSizeInUse", json_name: "dbSizeInUse", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 10, name: "isLearner", json_name: "isLearner", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 11, name: "storageVersion", json_name: "storageVersion", kind: Kind::String, repeated: false, oneof: None },
Field { number: 12, name: "dbSizeQuota", json_name: "dbSizeQuota", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 13, name: "downgradeInfo", json_name: "downgradeInfo", kind: Kind::Message(&ETCDSERVERPB_DOWNGRADEINFO), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_DOWNGRADEINFO: Message = Message { name: "etcdserverpb.DowngradeInfo", fields: &[
Field { number: 1, name: "enabled", json_name: "enabled", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 2, name: "targetVersion", json_name: "targetVersion", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_DEFRAGMENTREQUEST: Message = Message { name: "etcdserverpb.DefragmentRequest", fields: &[
] };
pub static ETCDSERVERPB_DEFRAGMENTRESPONSE: Message = Message { name: "etcdserverpb.DefragmentResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_HASHREQUEST: Message = Message { name: "etcdserverpb.HashRequest", fields: &[
] };
pub static ETCDSERVERPB_HASHRESPONSE: Message = Message { name: "etcdserverpb.HashResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "hash", json_name: "hash", kind: Kind::Uint32, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_HASHKVREQUEST: Message = Message { name: "etcdserverpb.HashKVRequest", fields: &[
Field { number: 1, name: "revision", json_name: "revision", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_HASHKVRESPONSE: Message = Message { name: "etcdserverpb.HashKVResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "hash", json_name: "hash", kind: Kind::Uint32, repeated: false, oneof: None },
Field { number: 3, name: "compact_revision", json_name: "compactRevision", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 4, name: "hash_revision", json_name: "hashRevision", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_SNAPSHOTREQUEST: Message = Message { name: "etcdserverpb.SnapshotRequest", fields: &[
] };
pub static ETCDSERVERPB_SNAPSHOTRESPONSE: Message = Message { name: "etcdserverpb.SnapshotResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "remaining_bytes", json_name: "remainingBytes", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 3, name: "blob", json_name: "blob", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 4, name: "version", json_name: "version", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_MOVELEADERREQUEST: Message = Message { name: "etcdserverpb.MoveLeaderRequest", fields: &[
Field { number: 1, name: "targetID", json_name: "targetID", kind: Kind::Uint64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_MOVELEADERRESPONSE: Message = Message { name: "etcdserverpb.MoveLeaderResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_DOWNGRADEREQUEST: Message = Message { name: "etcdserverpb.DowngradeRequest", fields: &[
Field { number: 1, name: "action", json_name: "action", kind: Kind::Enum(&ETCDSERVERPB_DOWNGRADEREQUEST_DOWNGRADEACTION), repeated: false, oneof: None },
Field { number: 2, name: "version", json_name: "version", kind: Kind::String, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_DOWNGRADERESPONSE: Message = Message { name: "etcdserverpb.DowngradeResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "version", json_name: "version", kind: Kind::String, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_LOGID: Message = Message { name: "coracle.peer.LogId", fields: &[
Field { number: 1, name: "term", json_name: "term", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 2, name: "index", json_name: "index", kind: Kind::Uint64, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_VOTE: Message = Message { name: "coracle.peer.Vote", fields: &[
Field { number: 1, name: "term", json_name: "term", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 2, name: "voted_for", json_name: "votedFor", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 3, name: "committed", json_name: "committed", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_BLANK: Message = Message { name: "coracle.peer.Blank", fields: &[
] };
pub static CORACLE_PEER_ENTRY: Message = Message { name: "coracle.peer.Entry", fields: &[
Field { number: 1, name: "term", json_name: "term", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 2, name: "index", json_name: "index", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 3, name: "blank", json_name: "blank", kind: Kind::Message(&CORACLE_PEER_BLANK), repeated: false, oneof: Some("coracle.peer.Entry.payload") },
Field { number: 4, name: "command", json_name: "command", kind: Kind::Bytes, repeated: false, oneof: Some("coracle.peer.Entry.payload") },
Field { number: 5, name: "membership", json_name: "membership", kind: Kind::Bytes, repeated: false, oneof: Some("coracle.peer.Entry.payload") },
] };
pub static CORACLE_PEER_APPENDREQUEST: Message = Message { name: "coracle.peer.AppendRequest", fields: &[
Field { number: 1, name: "vote", json_name: "vote", kind: Kind::Message(&CORACLE_PEER_VOTE), repeated: false, oneof: None },
Field { number: 2, name: "previous", json_name: "previous", kind: Kind::Message(&CORACLE_PEER_LOGID), repeated: false, oneof: None },
Field { number: 3, name: "entries", json_name: "entries", kind: Kind::Message(&CORACLE_PEER_ENTRY), repeated: true, oneof: None },
Field { number: 4, name: "commit", json_name: "commit", kind: Kind::Message(&CORACLE_PEER_LOGID), repeated: false, oneof: None },
] };
pub static CORACLE_PEER_MATCHED: Message = Message { name: "coracle.peer.Matched", fields: &[
Field { number: 1, name: "at", json_name: "at", kind: Kind::Message(&CORACLE_PEER_LOGID), repeated: false, oneof: None },
] };
pub static CORACLE_PEER_APPENDRESPONSE: Message = Message { name: "coracle.peer.AppendResponse", fields: &[
Field { number: 1, name: "matched", json_name: "matched", kind: Kind::Message(&CORACLE_PEER_MATCHED), repeated: false, oneof: Some("coracle.peer.AppendResponse.outcome") },
Field { number: 2, name: "conflict", json_name: "conflict", kind: Kind::Message(&CORACLE_PEER_LOGID), repeated: false, oneof: Some("coracle.peer.AppendResponse.outcome") },
Field { number: 3, name: "higher_vote", json_name: "higherVote", kind: Kind::Message(&CORACLE_PEER_VOTE), repeated: false, oneof: Some("coracle.peer.AppendResponse.outcome") },
] };
pub static CORACLE_PEER_SNAPSHOTHEAD: Message = Message { name: "coracle.peer.SnapshotHead", fields: &[
Field { number: 1, name: "vote", json_name: "vote", kind: Kind::Message(&CORACLE_PEER_VOTE), repeated: false, oneof: None },
Field { number: 2, name: "last", json_name: "last", kind: Kind::Message(&CORACLE_PEER_LOGID), repeated: false, oneof: None },
Field { number: 3, name: "membership", json_name: "membership", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 4, name: "size", json_name: "size", kind: Kind::Uint64, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_SNAPSHOTPIECE: Message = Message { name: "coracle.peer.SnapshotPiece", fields: &[
Field { number: 1, name: "head", json_name: "head", kind: Kind::Message(&CORACLE_PEER_SNAPSHOTHEAD), repeated: false, oneof: Some("coracle.peer.SnapshotPiece.piece") },
Field { number: 2, name: "data", json_name: "data", kind: Kind::Bytes, repeated: false, oneof: Some("coracle.peer.SnapshotPiece.piece") },
] };
pub static CORACLE_PEER_SNAPSHOTANSWER: Message = Message { name: "coracle.peer.SnapshotAnswer", fields: &[
Field { number: 1, name: "vote", json_name: "vote", kind: Kind::Message(&CORACLE_PEER_VOTE), repeated: false, oneof: None },
] };
pub static CORACLE_PEER_BALLOT: Message = Message { name: "coracle.peer.Ballot", fields: &[
Field { number: 1, name: "vote", json_name: "vote", kind: Kind::Message(&CORACLE_PEER_VOTE), repeated: false, oneof: None },
Field { number: 2, name: "last", json_name: "last", kind: Kind::Message(&CORACLE_PEER_LOGID), repeated: false, oneof: None },
Field { number: 3, name: "leadership_transfer", json_name: "leadershipTransfer", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_BALLOTANSWER: Message = Message { name: "coracle.peer.BallotAnswer", fields: &[
Field { number: 1, name: "vote", json_name: "vote", kind: Kind::Message(&CORACLE_PEER_VOTE), repeated: false, oneof: None },
Field { number: 2, name: "last", json_name: "last", kind: Kind::Message(&CORACLE_PEER_LOGID), repeated: false, oneof: None },
Field { number: 3, name: "granted", json_name: "granted", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_HANDOVER: Message = Message { name: "coracle.peer.Handover", fields: &[
Field { number: 1, name: "from", json_name: "from", kind: Kind::Message(&CORACLE_PEER_VOTE), repeated: false, oneof: None },
Field { number: 2, name: "to", json_name: "to", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 3, name: "last", json_name: "last", kind: Kind::Message(&CORACLE_PEER_LOGID), repeated: false, oneof: None },
] };
pub static CORACLE_PEER_HANDOVERANSWER: Message = Message { name: "coracle.peer.HandoverAnswer", fields: &[
Field { number: 1, name: "refusal", json_name: "refusal", kind: Kind::String, repeated: false, oneof: None },
Field { number: 2, name: "vote", json_name: "vote", kind: Kind::Message(&CORACLE_PEER_VOTE), repeated: false, oneof: None },
] };
pub static CORACLE_PEER_FORWARD: Message = Message { name: "coracle.peer.Forward", fields: &[
Field { number: 1, name: "term", json_name: "term", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 2, name: "commands", json_name: "commands", kind: Kind::Bytes, repeated: true, oneof: None },
] };
pub static CORACLE_PEER_FORWARDANSWER: Message = Message { name: "coracle.peer.ForwardAnswer", fields: &[
Field { number: 1, name: "refused", json_name: "refused", kind: Kind::Uint32, repeated: true, oneof: None },
] };
pub static CORACLE_PEER_READINDEX: Message = Message { name: "coracle.peer.ReadIndex", fields: &[
] };
pub static CORACLE_PEER_READINDEXANSWER: Message = Message { name: "coracle.peer.ReadIndexAnswer", fields: &[
Field { number: 1, name: "index", json_name: "index", kind: Kind::Uint64, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_LEASERENEW: Message = Message { name: "coracle.peer.LeaseRenew", fields: &[
Field { number: 1, name: "id", json_name: "id", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_LEASEREMAINING: Message = Message { name: "coracle.peer.LeaseRemaining", fields: &[
Field { number: 1, name: "id", json_name: "id", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_LEASEANSWER: Message = Message { name: "coracle.peer.LeaseAnswer", fields: &[
Field { number: 1, name: "ttl", json_name: "ttl", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_HASHKV: Message = Message { name: "coracle.peer.HashKv", fields: &[
Field { number: 1, name: "revision", json_name: "revision", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_HASHKVANSWER: Message = Message { name: "coracle.peer.HashKvAnswer", fields: &[
Field { number: 1, name: "hash", json_name: "hash", kind: Kind::Uint32, repeated: false, oneof: None },
Field { number: 2, name: "revision", json_name: "revision", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 3, name: "compact_revision", json_name: "compactRevision", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 4, name: "current_revision", json_name: "currentRevision", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_ADDMEMBER: Message = Message { name: "coracle.peer.AddMember", fields: &[
Field { number: 1, name: "id", json_name: "id", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 2, name: "peer_urls", json_name: "peerUrls", kind: Kind::String, repeated: true, oneof: None },
Field { number: 3, name: "is_learner", json_name: "isLearner", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_UPDATEMEMBER: Message = Message { name: "coracle.peer.UpdateMember", fields: &[
Field { number: 1, name: "id", json_name: "id", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 2, name: "peer_urls", json_name: "peerUrls", kind: Kind::String, repeated: true, oneof: None },
] };
pub static CORACLE_PEER_PUBLISHMEMBER: Message = Message { name: "coracle.peer.PublishMember", fields: &[
Field { number: 1, name: "id", json_name: "id", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 2, name: "name", json_name: "name", kind: Kind::String, repeated: false, oneof: None },
Field { number: 3, name: "client_urls", json_name: "clientUrls", kind: Kind::String, repeated: true, oneof: None },
] };
pub static CORACLE_PEER_CHANGEMEMBERS: Message = Message { name: "coracle.peer.ChangeMembers", fields: &[
Field { number: 1, name: "add", json_name: "add", kind: Kind::Message(&CORACLE_PEER_ADDMEMBER), repeated: false, oneof: Some("coracle.peer.ChangeMembers.change") },
Field { number: 2, name: "remove", json_name: "remove", kind: Kind::Uint64, repeated: false, oneof: Some("coracle.peer.ChangeMembers.change") },
Field { number: 3, name: "update", json_name: "update", kind: Kind::Message(&CORACLE_PEER_UPDATEMEMBER), repeated: false, oneof: Some("coracle.peer.ChangeMembers.change") },
Field { number: 4, name: "promote", json_name: "promote", kind: Kind::Uint64, repeated: false, oneof: Some("coracle.peer.ChangeMembers.change") },
Field { number: 5, name: "publish", json_name: "publish", kind: Kind::Message(&CORACLE_PEER_PUBLISHMEMBER), repeated: false, oneof: Some("coracle.peer.ChangeMembers.change") },
] };
pub static CORACLE_PEER_CHANGEANSWER: Message = Message { name: "coracle.peer.ChangeAnswer", fields: &[
Field { number: 1, name: "index", json_name: "index", kind: Kind::Uint64, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_MEMBERS: Message = Message { name: "coracle.peer.Members", fields: &[
] };
pub static CORACLE_PEER_KNOWNMEMBER: Message = Message { name: "coracle.peer.KnownMember", fields: &[
Field { number: 1, name: "id", json_name: "id", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 2, name: "name", json_name: "name", kind: Kind::String, repeated: false, oneof: None },
Field { number: 3, name: "peer_urls", json_name: "peerUrls", kind: Kind::String, repeated: true, oneof: None },
Field { number: 4, name: "client_urls", json_name: "clientUrls", kind: Kind::String, repeated: true, oneof: None },
Field { number: 5, name: "is_learner", json_name: "isLearner", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_MEMBERSANSWER: Message = Message { name: "coracle.peer.MembersAnswer", fields: &[
Field { number: 1, name: "cluster_id", json_name: "clusterId", kind: Kind::Uint64, repeated: false, oneof: None },
Field { number: 2, name: "members", json_name: "members", kind: Kind::Message(&CORACLE_PEER_KNOWNMEMBER), repeated: true, oneof: None },
] };
pub static CORACLE_PEER_REMOVED: Message = Message { name: "coracle.peer.Removed", fields: &[
Field { number: 1, name: "index", json_name: "index", kind: Kind::Uint64, repeated: false, oneof: None },
] };
pub static CORACLE_PEER_DONE: Message = Message { name: "coracle.peer.Done", fields: &[
] };
pub static CORACLE_PEER_QUESTION: Message = Message { name: "coracle.peer.Question", fields: &[
Field { number: 1, name: "vote", json_name: "vote", kind: Kind::Message(&CORACLE_PEER_BALLOT), repeated: false, oneof: Some("coracle.peer.Question.question") },
Field { number: 2, name: "pre_vote", json_name: "preVote", kind: Kind::Message(&CORACLE_PEER_BALLOT), repeated: false, oneof: Some("coracle.peer.Question.question") },
Field { number: 3, name: "hand_over", json_name: "handOver", kind: Kind::Message(&CORACLE_PEER_HANDOVER), repeated: false, oneof: Some("coracle.peer.Question.question") },
Field { number: 4, name: "forward", json_name: "forward", kind: Kind::Message(&CORACLE_PEER_FORWARD), repeated: false, oneof: Some("coracle.peer.Question.question") },
Field { number: 5, name: "read_index", json_name: "readIndex", kind: Kind::Message(&CORACLE_PEER_READINDEX), repeated: false, oneof: Some("coracle.peer.Question.question") },
Field { number: 6, name: "lease_renew", json_name: "leaseRenew", kind: Kind::Message(&CORACLE_PEER_LEASERENEW), repeated: false, oneof: Some("coracle.peer.Question.question") },
Field { number: 7, name: "lease_remaining", json_name: "leaseRemaining", kind: Kind::Message(&CORACLE_PEER_LEASEREMAINING), repeated: false, oneof: Some("coracle.peer.Question.question") },
Field { number: 8, name: "hash_kv", json_name: "hashKv", kind: Kind::Message(&CORACLE_PEER_HASHKV), repeated: false, oneof: Some("coracle.peer.Question.question") },
Field { number: 9, name: "change_members", json_name: "changeMembers", kind: Kind::Message(&CORACLE_PEER_CHANGEMEMBERS), repeated: false, oneof: Some("coracle.peer.Question.question") },
Field { number: 10, name: "members", json_name: "members", kind: Kind::Message(&CORACLE_PEER_MEMBERS), repeated: false, oneof: Some("coracle.peer.Question.question") },
Field { number: 11, name: "removed", json_name: "removed", kind: Kind::Message(&CORACLE_PEER_REMOVED), repeated: false, oneof: Some("coracle.peer.Question.question") },
] };
pub static CORACLE_PEER_ANSWER: Message = Message { name: "coracle.peer.Answer", fields: &[
Field { number: 1, name: "vote", json_name: "vote", kind: Kind::Message(&CORACLE_PEER_BALLOTANSWER), repeated: false, oneof: Some("coracle.peer.Answer.answer") },
Field { number: 2, name: "hand_over", json_name: "handOver", kind: Kind::Message(&CORACLE_PEER_HANDOVERANSWER), repeated: false, oneof: Some("coracle.peer.Answer.answer") },
Field { number: 3, name: "forward", json_name: "forward", kind: Kind::Message(&CORACLE_PEER_FORWARDANSWER), repeated: false, oneof: Some("coracle.peer.Answer.answer") },
Field { number: 4, name: "read_index", json_name: "readIndex", kind: Kind::Message(&CORACLE_PEER_READINDEXANSWER), repeated: false, oneof: Some("coracle.peer.Answer.answer") },
Field { number: 5, name: "lease", json_name: "lease", kind: Kind::Message(&CORACLE_PEER_LEASEANSWER), repeated: false, oneof: Some("coracle.peer.Answer.answer") },
Field { number: 6, name: "hash_kv", json_name: "hashKv", kind: Kind::Message(&CORACLE_PEER_HASHKVANSWER), repeated: false, oneof: Some("coracle.peer.Answer.answer") },
Field { number: 7, name: "change_members", json_name: "changeMembers", kind: Kind::Message(&CORACLE_PEER_CHANGEANSWER), repeated: false, oneof: Some("coracle.peer.Answer.answer") },
Field { number: 8, name: "members", json_name: "members", kind: Kind::Message(&CORACLE_PEER_MEMBERSANSWER), repeated: false, oneof: Some("coracle.peer.Answer.answer") },
Field { number: 9, name: "done", json_name: "done", kind: Kind::Message(&CORACLE_PEER_DONE), repeated: false, oneof: Some("coracle.peer.Answer.answer") },
] };
pub static V3ELECTIONPB_CAMPAIGNREQUEST: Message = Message { name: "v3electionpb.CampaignRequest", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 2, name: "lease", json_name: "lease", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 3, name: "value", json_name: "value", kind: Kind::Bytes, repeated: false, oneof: None },
] };
pub static V3ELECTIONPB_CAMPAIGNRESPONSE: Message = Message { name: "v3electionpb.CampaignResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "leader", json_name: "leader", kind: Kind::Message(&V3ELECTIONPB_LEADERKEY), repeated: false, oneof: None },
] };
pub static V3ELECTIONPB_LEADERKEY: Message = Message { name: "v3electionpb.LeaderKey", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 2, name: "key", json_name: "key", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 3, name: "rev", json_name: "rev", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 4, name: "lease", json_name: "lease", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static V3ELECTIONPB_LEADERREQUEST: Message = Message { name: "v3electionpb.LeaderRequest", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::Bytes, repeated: false, oneof: None },
] };
pub static V3ELECTIONPB_LEADERRESPONSE: Message = Message { name: "v3electionpb.LeaderResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "kv", json_name: "kv", kind: Kind::Message(&MVCCPB_KEYVALUE), repeated: false, oneof: None },
] };
pub static V3ELECTIONPB_RESIGNREQUEST: Message = Message { name: "v3electionpb.ResignRequest", fields: &[
Field { number: 1, name: "leader", json_name: "leader", kind: Kind::Message(&V3ELECTIONPB_LEADERKEY), repeated: false, oneof: None },
] };
pub static V3ELECTIONPB_RESIGNRESPONSE: Message = Message { name: "v3electionpb.ResignResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static V3ELECTIONPB_PROCLAIMREQUEST: Message = Message { name: "v3electionpb.ProclaimRequest", fields: &[
Field { number: 1, name: "leader", json_name: "leader", kind: Kind::Message(&V3ELECTIONPB_LEADERKEY), repeated: false, oneof: None },
Field { number: 2, name: "value", json_name: "value", kind: Kind::Bytes, repeated: false, oneof: None },
] };
pub static V3ELECTIONPB_PROCLAIMRESPONSE: Message = Message { name: "v3electionpb.ProclaimResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static V3LOCKPB_LOCKREQUEST: Message = Message { name: "v3lockpb.LockRequest", fields: &[
Field { number: 1, name: "name", json_name: "name", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 2, name: "lease", json_name: "lease", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static V3LOCKPB_LOCKRESPONSE: Message = Message { name: "v3lockpb.LockResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "key", json_name: "key", kind: Kind::Bytes, repeated: false, oneof: None },
] };
pub static V3LOCKPB_UNLOCKREQUEST: Message = Message { name: "v3lockpb.UnlockRequest", fields: &[
Field { number: 1, name: "key", json_name: "key", kind: Kind::Bytes, repeated: false, oneof: None },
] };
pub static V3LOCKPB_UNLOCKRESPONSE: Message = Message { name: "v3lockpb.UnlockResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_WATCHREQUEST: Message = Message { name: "etcdserverpb.WatchRequest", fields: &[
Field { number: 1, name: "create_request", json_name: "createRequest", kind: Kind::Message(&ETCDSERVERPB_WATCHCREATEREQUEST), repeated: false, oneof: Some("etcdserverpb.WatchRequest.request_union") },
Field { number: 2, name: "cancel_request", json_name: "cancelRequest", kind: Kind::Message(&ETCDSERVERPB_WATCHCANCELREQUEST), repeated: false, oneof: Some("etcdserverpb.WatchRequest.request_union") },
Field { number: 3, name: "progress_request", json_name: "progressRequest", kind: Kind::Message(&ETCDSERVERPB_WATCHPROGRESSREQUEST), repeated: false, oneof: Some("etcdserverpb.WatchRequest.request_union") },
] };
pub static ETCDSERVERPB_WATCHCREATEREQUEST: Message = Message { name: "etcdserverpb.WatchCreateRequest", fields: &[
Field { number: 1, name: "key", json_name: "key", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 2, name: "range_end", json_name: "rangeEnd", kind: Kind::Bytes, repeated: false, oneof: None },
Field { number: 3, name: "start_revision", json_name: "startRevision", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 4, name: "progress_notify", json_name: "progressNotify", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 5, name: "filters", json_name: "filters", kind: Kind::Enum(&ETCDSERVERPB_WATCHCREATEREQUEST_FILTERTYPE), repeated: true, oneof: None },
Field { number: 6, name: "prev_kv", json_name: "prevKv", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 7, name: "watch_id", json_name: "watchId", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 8, name: "fragment", json_name: "fragment", kind: Kind::Bool, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_WATCHCANCELREQUEST: Message = Message { name: "etcdserverpb.WatchCancelRequest", fields: &[
Field { number: 1, name: "watch_id", json_name: "watchId", kind: Kind::Int64, repeated: false, oneof: None },
] };
pub static ETCDSERVERPB_WATCHPROGRESSREQUEST: Message = Message { name: "etcdserverpb.WatchProgressRequest", fields: &[
] };
pub static ETCDSERVERPB_WATCHRESPONSE: Message = Message { name: "etcdserverpb.WatchResponse", fields: &[
Field { number: 1, name: "header", json_name: "header", kind: Kind::Message(&ETCDSERVERPB_RESPONSEHEADER), repeated: false, oneof: None },
Field { number: 2, name: "watch_id", json_name: "watchId", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 3, name: "created", json_name: "created", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 4, name: "canceled", json_name: "canceled", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 5, name: "compact_revision", json_name: "compactRevision", kind: Kind::Int64, repeated: false, oneof: None },
Field { number: 6, name: "cancel_reason", json_name: "cancelReason", kind: Kind::String, repeated: false, oneof: None },
Field { number: 7, name: "fragment", json_name: "fragment", kind: Kind::Bool, repeated: false, oneof: None },
Field { number: 11, name: "events", json_name: "events", kind: Kind::Message(&MVCCPB_EVENT), repeated: true, oneof: None },
] };
pub static METHODS: &[Method] = &[
Method { path: "/coracle.peer.Peer/Append", service: "coracle.peer.Peer", name: "Append", input: &CORACLE_PEER_APPENDREQUEST, output: &CORACLE_PEER_APPENDRESPONSE, client_streams: true, server_streams: true },
Method { path: "/coracle.peer.Peer/Ask", service: "coracle.peer.Peer", name: "Ask", input: &CORACLE_PEER_QUESTION, output: &CORACLE_PEER_ANSWER, client_streams: false, server_streams: false },
Method { path: "/coracle.peer.Peer/Snapshot", service: "coracle.peer.Peer", name: "Snapshot", input: &CORACLE_PEER_SNAPSHOTPIECE, output: &CORACLE_PEER_SNAPSHOTANSWER, client_streams: true, server_streams: false },
Method { path: "/etcdserverpb.Auth/AuthDisable", service: "etcdserverpb.Auth", name: "AuthDisable", input: &ETCDSERVERPB_AUTHDISABLEREQUEST, output: &ETCDSERVERPB_AUTHDISABLERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/AuthEnable", service: "etcdserverpb.Auth", name: "AuthEnable", input: &ETCDSERVERPB_AUTHENABLEREQUEST, output: &ETCDSERVERPB_AUTHENABLERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/AuthStatus", service: "etcdserverpb.Auth", name: "AuthStatus", input: &ETCDSERVERPB_AUTHSTATUSREQUEST, output: &ETCDSERVERPB_AUTHSTATUSRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/Authenticate", service: "etcdserverpb.Auth", name: "Authenticate", input: &ETCDSERVERPB_AUTHENTICATEREQUEST, output: &ETCDSERVERPB_AUTHENTICATERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/RoleAdd", service: "etcdserverpb.Auth", name: "RoleAdd", input: &ETCDSERVERPB_AUTHROLEADDREQUEST, output: &ETCDSERVERPB_AUTHROLEADDRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/RoleDelete", service: "etcdserverpb.Auth", name: "RoleDelete", input: &ETCDSERVERPB_AUTHROLEDELETEREQUEST, output: &ETCDSERVERPB_AUTHROLEDELETERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/RoleGet", service: "etcdserverpb.Auth", name: "RoleGet", input: &ETCDSERVERPB_AUTHROLEGETREQUEST, output: &ETCDSERVERPB_AUTHROLEGETRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/RoleGrantPermission", service: "etcdserverpb.Auth", name: "RoleGrantPermission", input: &ETCDSERVERPB_AUTHROLEGRANTPERMISSIONREQUEST, output: &ETCDSERVERPB_AUTHROLEGRANTPERMISSIONRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/RoleList", service: "etcdserverpb.Auth", name: "RoleList", input: &ETCDSERVERPB_AUTHROLELISTREQUEST, output: &ETCDSERVERPB_AUTHROLELISTRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/RoleRevokePermission", service: "etcdserverpb.Auth", name: "RoleRevokePermission", input: &ETCDSERVERPB_AUTHROLEREVOKEPERMISSIONREQUEST, output: &ETCDSERVERPB_AUTHROLEREVOKEPERMISSIONRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/UserAdd", service: "etcdserverpb.Auth", name: "UserAdd", input: &ETCDSERVERPB_AUTHUSERADDREQUEST, output: &ETCDSERVERPB_AUTHUSERADDRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/UserChangePassword", service: "etcdserverpb.Auth", name: "UserChangePassword", input: &ETCDSERVERPB_AUTHUSERCHANGEPASSWORDREQUEST, output: &ETCDSERVERPB_AUTHUSERCHANGEPASSWORDRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/UserDelete", service: "etcdserverpb.Auth", name: "UserDelete", input: &ETCDSERVERPB_AUTHUSERDELETEREQUEST, output: &ETCDSERVERPB_AUTHUSERDELETERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/UserGet", service: "etcdserverpb.Auth", name: "UserGet", input: &ETCDSERVERPB_AUTHUSERGETREQUEST, output: &ETCDSERVERPB_AUTHUSERGETRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/UserGrantRole", service: "etcdserverpb.Auth", name: "UserGrantRole", input: &ETCDSERVERPB_AUTHUSERGRANTROLEREQUEST, output: &ETCDSERVERPB_AUTHUSERGRANTROLERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/UserList", service: "etcdserverpb.Auth", name: "UserList", input: &ETCDSERVERPB_AUTHUSERLISTREQUEST, output: &ETCDSERVERPB_AUTHUSERLISTRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Auth/UserRevokeRole", service: "etcdserverpb.Auth", name: "UserRevokeRole", input: &ETCDSERVERPB_AUTHUSERREVOKEROLEREQUEST, output: &ETCDSERVERPB_AUTHUSERREVOKEROLERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Cluster/MemberAdd", service: "etcdserverpb.Cluster", name: "MemberAdd", input: &ETCDSERVERPB_MEMBERADDREQUEST, output: &ETCDSERVERPB_MEMBERADDRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Cluster/MemberList", service: "etcdserverpb.Cluster", name: "MemberList", input: &ETCDSERVERPB_MEMBERLISTREQUEST, output: &ETCDSERVERPB_MEMBERLISTRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Cluster/MemberPromote", service: "etcdserverpb.Cluster", name: "MemberPromote", input: &ETCDSERVERPB_MEMBERPROMOTEREQUEST, output: &ETCDSERVERPB_MEMBERPROMOTERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Cluster/MemberRemove", service: "etcdserverpb.Cluster", name: "MemberRemove", input: &ETCDSERVERPB_MEMBERREMOVEREQUEST, output: &ETCDSERVERPB_MEMBERREMOVERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Cluster/MemberUpdate", service: "etcdserverpb.Cluster", name: "MemberUpdate", input: &ETCDSERVERPB_MEMBERUPDATEREQUEST, output: &ETCDSERVERPB_MEMBERUPDATERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.KV/Compact", service: "etcdserverpb.KV", name: "Compact", input: &ETCDSERVERPB_COMPACTIONREQUEST, output: &ETCDSERVERPB_COMPACTIONRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.KV/DeleteRange", service: "etcdserverpb.KV", name: "DeleteRange", input: &ETCDSERVERPB_DELETERANGEREQUEST, output: &ETCDSERVERPB_DELETERANGERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.KV/Put", service: "etcdserverpb.KV", name: "Put", input: &ETCDSERVERPB_PUTREQUEST, output: &ETCDSERVERPB_PUTRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.KV/Range", service: "etcdserverpb.KV", name: "Range", input: &ETCDSERVERPB_RANGEREQUEST, output: &ETCDSERVERPB_RANGERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.KV/RangeStream", service: "etcdserverpb.KV", name: "RangeStream", input: &ETCDSERVERPB_RANGEREQUEST, output: &ETCDSERVERPB_RANGESTREAMRESPONSE, client_streams: false, server_streams: true },
Method { path: "/etcdserverpb.KV/Txn", service: "etcdserverpb.KV", name: "Txn", input: &ETCDSERVERPB_TXNREQUEST, output: &ETCDSERVERPB_TXNRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Lease/LeaseGrant", service: "etcdserverpb.Lease", name: "LeaseGrant", input: &ETCDSERVERPB_LEASEGRANTREQUEST, output: &ETCDSERVERPB_LEASEGRANTRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Lease/LeaseKeepAlive", service: "etcdserverpb.Lease", name: "LeaseKeepAlive", input: &ETCDSERVERPB_LEASEKEEPALIVEREQUEST, output: &ETCDSERVERPB_LEASEKEEPALIVERESPONSE, client_streams: true, server_streams: true },
Method { path: "/etcdserverpb.Lease/LeaseLeases", service: "etcdserverpb.Lease", name: "LeaseLeases", input: &ETCDSERVERPB_LEASELEASESREQUEST, output: &ETCDSERVERPB_LEASELEASESRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Lease/LeaseRevoke", service: "etcdserverpb.Lease", name: "LeaseRevoke", input: &ETCDSERVERPB_LEASEREVOKEREQUEST, output: &ETCDSERVERPB_LEASEREVOKERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Lease/LeaseTimeToLive", service: "etcdserverpb.Lease", name: "LeaseTimeToLive", input: &ETCDSERVERPB_LEASETIMETOLIVEREQUEST, output: &ETCDSERVERPB_LEASETIMETOLIVERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Maintenance/Alarm", service: "etcdserverpb.Maintenance", name: "Alarm", input: &ETCDSERVERPB_ALARMREQUEST, output: &ETCDSERVERPB_ALARMRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Maintenance/Defragment", service: "etcdserverpb.Maintenance", name: "Defragment", input: &ETCDSERVERPB_DEFRAGMENTREQUEST, output: &ETCDSERVERPB_DEFRAGMENTRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Maintenance/Downgrade", service: "etcdserverpb.Maintenance", name: "Downgrade", input: &ETCDSERVERPB_DOWNGRADEREQUEST, output: &ETCDSERVERPB_DOWNGRADERESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Maintenance/Hash", service: "etcdserverpb.Maintenance", name: "Hash", input: &ETCDSERVERPB_HASHREQUEST, output: &ETCDSERVERPB_HASHRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Maintenance/HashKV", service: "etcdserverpb.Maintenance", name: "HashKV", input: &ETCDSERVERPB_HASHKVREQUEST, output: &ETCDSERVERPB_HASHKVRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Maintenance/MoveLeader", service: "etcdserverpb.Maintenance", name: "MoveLeader", input: &ETCDSERVERPB_MOVELEADERREQUEST, output: &ETCDSERVERPB_MOVELEADERRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Maintenance/Snapshot", service: "etcdserverpb.Maintenance", name: "Snapshot", input: &ETCDSERVERPB_SNAPSHOTREQUEST, output: &ETCDSERVERPB_SNAPSHOTRESPONSE, client_streams: false, server_streams: true },
Method { path: "/etcdserverpb.Maintenance/Status", service: "etcdserverpb.Maintenance", name: "Status", input: &ETCDSERVERPB_STATUSREQUEST, output: &ETCDSERVERPB_STATUSRESPONSE, client_streams: false, server_streams: false },
Method { path: "/etcdserverpb.Watch/Watch", service: "etcdserverpb.Watch", name: "Watch", input: &ETCDSERVERPB_WATCHREQUEST, output: &ETCDSERVERPB_WATCHRESPONSE, client_streams: true, server_streams: true },
Method { path: "/grpc.health.v1.Health/Check", service: "grpc.health.v1.Health", name: "Check", input: &GRPC_HEALTH_V1_HEALTHCHECKREQUEST, output: &GRPC_HEALTH_V1_HEALTHCHECKRESPONSE, client_streams: false, server_streams: false },
Method { path: "/grpc.health.v1.Health/Watch", service: "grpc.health.v1.Health", name: "Watch", input: &GRPC_HEALTH_V1_HEALTHCHECKREQUEST, output: &GRPC_HEALTH_V1_HEALTHCHECKRESPONSE, client_streams: false, server_streams: true },
Method { path: "/v3electionpb.Election/Campaign", service: "v3electionpb.Election", name: "Campaign", input: &V3ELECTIONPB_CAMPAIGNREQUEST, output: &V3ELECTIONPB_CAMPAIGNRESPONSE, client_streams: false, server_streams: false },
Method { path: "/v3electionpb.Election/Leader", service: "v3electionpb.Election", name: "Leader", input: &V3ELECTIONPB_LEADERREQUEST, output: &V3ELECTIONPB_LEADERRESPONSE, client_streams: false, server_streams: false },
Method { path: "/v3electionpb.Election/Observe", service: "v3electionpb.Election", name: "Observe", input: &V3ELECTIONPB_LEADERREQUEST, output: &V3ELECTIONPB_LEADERRESPONSE, client_streams: false, server_streams: true },
Method { path: "/v3electionpb.Election/Proclaim", service: "v3electionpb.Election", name: "Proclaim", input: &V3ELECTIONPB_PROCLAIMREQUEST, output: &V3ELECTIONPB_PROCLAIMRESPONSE, client_streams: false, server_streams: false },
Method { path: "/v3electionpb.Election/Resign", service: "v3electionpb.Election", name: "Resign", input: &V3ELECTIONPB_RESIGNREQUEST, output: &V3ELECTIONPB_RESIGNRESPONSE, client_streams: false, server_streams: false },
Method { path: "/v3lockpb.Lock/Lock", service: "v3lockpb.Lock", name: "Lock", input: &V3LOCKPB_LOCKREQUEST, output: &V3LOCKPB_LOCKRESPONSE, client_streams: false, server_streams: false },
Method { path: "/v3lockpb.Lock/Unlock", service: "v3lockpb.Lock", name: "Unlock", input: &V3LOCKPB_UNLOCKREQUEST, output: &V3LOCKPB_UNLOCKRESPONSE, client_streams: false, server_streams: false },
];
