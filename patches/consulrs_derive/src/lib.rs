//! Replaces the published `consulrs_derive` 0.1.0, which a future Rust compiler will reject and which has no newer
//! release. Only `consulrs` uses it. Remove it when `consulrs` no longer needs that version.

use proc_macro::TokenStream;
use syn::{DeriveInput, parse_macro_input};

/// Implements `FeaturedEndpoint` for a request type of `consulrs` by returning its `features` field.
#[proc_macro_derive(QueryEndpoint)]
pub fn query_endpoint(input: TokenStream) -> TokenStream {
    let request = parse_macro_input!(input as DeriveInput);
    let name = &request.ident;
    let (parameters, arguments, bounds) = request.generics.split_for_impl();
    let expanded = quote::quote! {
        impl #parameters crate::api::features::FeaturedEndpoint for #name #arguments #bounds {
            fn features(&self) -> Option<crate::api::features::Features> {
                self.features.clone()
            }
        }
    };
    expanded.into()
}
